//! `certs`: shows when certificates expire, and renews those of a development server.

use super::args::CertsArgs;
use super::print::{Fields, Format, Table, json};
use pintle_command::clock;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::{CertificateInfo, certificates};
use pintle_meta::time::Time;
use serde::Serialize;
use std::fs;
use std::path::{Path, PathBuf};

/// Renews all certificates in a data directory of `pintle dev`. Only that command knows which ones it needs.
pub type RenewCertificates = fn(&Path) -> Result<(), Failure>;

/// Certificate in JSON.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Certificate {
    file: String,
    subject: String,
    issuer: String,
    is_ca: bool,
    not_before: String,
    not_after: String,
    /// Negative if the certificate has expired.
    seconds_left: i64,
}

/// Renews the certificates if requested, and prints all of them.
pub(super) fn run(args: &CertsArgs, format: Format, renew: RenewCertificates) -> Result<(), Failure> {
    let files = if args.files.is_empty() { of_data_dir(&args.data_dir)? } else { args.files.clone() };
    if args.renew {
        renew(&args.data_dir)?;
    }

    let now = clock::now().unix_timestamp();
    let mut found = Vec::new();
    for file in &files {
        let pem = pintle_input::file::read_text_or_bytes(file)
            .map_err(|error| Failure::file(file, &error, "name a readable PEM file"))?;
        let all = certificates(&pem).map_err(|error| failed(format!("{}: {error}", file.display())))?;
        found.extend(all.into_iter().map(|certificate| entry(file, certificate, now)));
    }

    print(&found, format);
    Ok(())
}

/// Certificates of a data directory, CAs included.
fn of_data_dir(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let pki = directory.join("pki");
    let missing = |error| {
        Failure::file(&pki, &error, "name a data directory of `pintle dev` with --data-dir, or PEM files")
    };

    let mut files = Vec::new();
    let mut directories = vec![pki.clone()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).map_err(missing)? {
            let path = entry.map_err(missing)?.path();
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "crt") {
                files.push(path);
            }
        }
    }

    files.sort_unstable();
    Ok(files)
}

fn entry(file: &Path, certificate: CertificateInfo, now: i64) -> Certificate {
    let CertificateInfo { subject, issuer, is_authority, not_before, not_after, .. } = certificate;
    Certificate {
        file: file.display().to_string(),
        subject,
        issuer,
        is_ca: is_authority,
        not_before: Time::from_unix(not_before).to_string(),
        not_after: Time::from_unix(not_after).to_string(),
        seconds_left: not_after - now,
    }
}

fn print(found: &[Certificate], format: Format) {
    let mut table = Table::new(&["file", "subject", "signed by", "expires", "time left"]);
    for certificate in found {
        table.row(vec![
            certificate.file.clone(),
            certificate.subject.clone(),
            certificate.issuer.clone(),
            certificate.not_after.clone(),
            remaining(certificate.seconds_left),
        ]);
    }

    match format {
        Format::Json => json(&found),
        Format::Fields => found.iter().fold(Fields::default(), add_fields).print(),
        Format::Table => table.print(format),
        Format::Simple => table.print_columns(),
    }
}

fn add_fields(fields: Fields, certificate: &Certificate) -> Fields {
    let fields = fields.text("File", &certificate.file).text("Subject", &certificate.subject);
    let fields = fields.text("Issuer", &certificate.issuer).value("IsCA", certificate.is_ca);
    fields.text("NotBefore", &certificate.not_before).text("NotAfter", &certificate.not_after).end()
}

/// Remaining time in its largest unit.
pub(super) fn remaining(seconds: i64) -> String {
    match seconds {
        ..=0 => "expired".to_owned(),
        1..3600 => format!("{}m", seconds / 60),
        3600..86_400 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::remaining;

    #[test]
    fn remaining_time_has_one_unit() {
        let cases = [(-5, "expired"), (0, "expired"), (59, "0m"), (7200, "2h"), (86_400 * 365, "365d")];
        cases.iter().for_each(|(seconds, text)| assert_eq!(remaining(*seconds), *text));
    }
}
