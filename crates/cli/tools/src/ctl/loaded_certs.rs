//! `certs --cluster`: the certificates that the running members and API servers have loaded, from their metrics.

use super::args::{CertsArgs, ConnectionArgs};
use super::certs::remaining;
use super::cluster::{Cluster, WithoutQuorum, tls_files};
use super::print::{Format, Table, json};
use crate::api_client::ApiClient;
use crate::apiservers::Apiserver;
use crate::page_client::PageClient;
use futures_util::future::join_all;
use pintle_command::clock;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::printable;
use pintle_meta::time::Time;
use pintle_storage::dial::Endpoint;
use pintle_tls::EXPIRY_METRIC;
use serde::Serialize;
use std::collections::HashMap;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    /// Negative if the certificate has expired.
    seconds_left: i64,
    not_after: String,
    server: String,
    file: String,
    subject: String,
    serial: String,
}

struct Report {
    /// Unix time in seconds.
    now: i64,
    rows: Vec<Row>,
    problems: Vec<String>,
}

/// Prints what the servers report, and fails if one of them could not be asked.
pub(super) async fn run(
    connection: &ConnectionArgs,
    args: &CertsArgs,
    format: Format,
) -> Result<(), Failure> {
    let mut report = Report { now: clock::now().unix_timestamp(), rows: Vec::new(), problems: Vec::new() };
    if let Err(failure) = report.ask_members(connection).await {
        report.problems.push(format!("members: {failure}"));
    }
    if let Err(failure) = report.ask_apiservers(args).await {
        report.problems.push(format!("API servers: {failure}"));
    }

    report.rows.sort();
    print(&report.rows, format);
    if report.problems.is_empty() {
        return Ok(());
    }
    Err(failed(format!("the list is incomplete\n{}", report.problems.join("\n"))))
}

impl Report {
    async fn ask_members(&mut self, connection: &ConnectionArgs) -> Result<(), Failure> {
        let targets = Cluster::of(connection)?.targets(true, WithoutQuorum::UseLocalList).await?;
        let client = PageClient::new(tls_files(connection), connection.command_timeout)?;

        let get = async |address: &Endpoint| client.get(&format!("{}metrics", address.origin)).await;
        let pages = join_all(targets.addresses.iter().map(get)).await;
        for (address, page) in targets.addresses.iter().zip(pages) {
            self.add(&address.to_string(), page);
        }
        targets.require_all_voters()
    }

    async fn ask_apiservers(&mut self, args: &CertsArgs) -> Result<(), Failure> {
        let servers = Apiserver::behind(&ApiClient::new(&args.kubeconfig).map_err(failed)?, &[]).await?;
        let pages = join_all(servers.iter().map(|server| server.get("/metrics"))).await;
        for (server, page) in servers.iter().zip(pages) {
            self.add(server.url(), page);
        }
        Ok(())
    }

    fn add(&mut self, server: &str, page: Result<String, Failure>) {
        let rows = page.map(|page| {
            let samples = page.lines().filter_map(|line| line.strip_prefix(EXPIRY_METRIC));
            samples.map(|sample| parse_row(server, sample, self.now)).collect::<Option<Vec<Row>>>()
        });

        match rows {
            Err(failure) => self.problems.push(format!("{server}: {failure}")),
            Ok(Some(rows)) if !rows.is_empty() || !server.starts_with("https://") => self.rows.extend(rows),
            Ok(_) => self
                .problems
                .push(format!("{server} does not report its certificates; it must be Pintle 0.4 or later")),
        }
    }
}

/// Reads `{file="ca.crt",serial="01",subject="kubernetes"} 1800000000`.
fn parse_row(server: &str, sample: &str, now: i64) -> Option<Row> {
    let (mut rest, value) = sample.strip_prefix('{')?.rsplit_once("} ")?;
    let mut labels = HashMap::new();
    while let Some((name, after_name)) = rest.split_once("=\"") {
        let text;
        (text, rest) = split_label_value(after_name)?;
        labels.insert(name.trim_start_matches(','), printable(&text));
    }

    let not_after = value.parse::<f64>().ok()? as i64;
    Some(Row {
        seconds_left: not_after.checked_sub(now)?,
        not_after: Time::from_unix(not_after).to_string(),
        server: server.to_owned(),
        file: labels.remove("file")?,
        subject: labels.remove("subject")?,
        serial: labels.remove("serial")?,
    })
}

/// The text up to the closing quote without its escapes, and what follows the quote.
fn split_label_value(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut letters = text.chars();
    loop {
        match letters.next()? {
            '"' => return Some((value, letters.as_str())),
            '\\' => value.extend(letters.next().map(|escaped| if escaped == 'n' { '\n' } else { escaped })),
            letter => value.push(letter),
        }
    }
}

fn print(rows: &[Row], format: Format) {
    let mut table = Table::new(&["server", "file", "subject", "expires", "time left"]);
    for Row { server, file, subject, not_after, seconds_left, .. } in rows {
        table.row(vec![
            server.clone(),
            file.clone(),
            subject.clone(),
            not_after.clone(),
            remaining(*seconds_left),
        ]);
    }

    match format {
        Format::Json => json(&rows),
        Format::Table => table.print(format),
        Format::Simple | Format::Fields => table.print_columns(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subject_may_look_like_labels() {
        let row = parse_row("a", r#"{file="caBundle",serial="01",subject="x\",file=\"y\"} 1"} 1.5e3"#, 500)
            .unwrap();
        assert_eq!((&*row.file, &*row.subject, row.seconds_left), ("caBundle", r#"x",file="y"} 1"#, 1000));
    }
}
