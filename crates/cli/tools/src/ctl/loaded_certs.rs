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
use pintle_telemetry::{Sample, Scrape};
use pintle_tls::EXPIRY_METRIC;
use serde::Serialize;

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
        let rows = page.and_then(|page| page.parse::<Scrape>().map_err(failed)).map(|scrape| {
            scrape
                .of_metric(EXPIRY_METRIC)
                .map(|sample| row(server, sample, self.now))
                .collect::<Option<Vec<Row>>>()
        });

        match rows {
            Err(failure) => self.problems.push(format!("{server}: {failure}")),
            Ok(Some(rows)) if !rows.is_empty() || !server.starts_with("https://") => self.rows.extend(rows),
            Ok(_) => {
                self.problems.push(format!("{server} does not report its certificates; it must be Pintle"))
            }
        }
    }
}

fn row(server: &str, sample: &Sample, now: i64) -> Option<Row> {
    let label = |name: &str| sample.labels.get(name).map(|value| printable(value));
    let not_after = sample.value as i64;
    Some(Row {
        seconds_left: not_after.checked_sub(now)?,
        not_after: Time::from_unix(not_after).to_string(),
        server: server.to_owned(),
        file: label("file")?,
        subject: label("subject")?,
        serial: label("serial")?,
    })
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
