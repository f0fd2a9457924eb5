//! `pintle init --certificates-for`: one set of certificates for all servers, for Compose, the chart and your own units.

use super::InitArgs;
use super::args::YEAR_SECONDS;
use super::directory::{Age, Directory};
use super::subjects;
use crate::setup::changes::Readers;
use crate::setup::cluster::{CLUSTER_FILE, service_address};
use crate::setup::host::{API_PORT, Host};
use crate::setup::layout::{ADMIN, ADMIN_KUBECONFIG, CA};
use pintle_command::failure::Failure;
use pintle_command::kubeconfig;
use time::OffsetDateTime;

/// A name in the certificates of the servers, such as `10.0.0.1` or `*.storage.example.com`.
pub(super) fn parse_name(text: &str) -> Result<Host, &'static str> {
    match text.strip_prefix("*.") {
        Some(domain) => Ok(Host::Name(format!("*.{}", domain.parse::<Host>()?))),
        None => text.parse(),
    }
}

pub(in crate::setup) fn plan(args: &InitArgs, now: OffsetDateTime) -> Result<Directory, Failure> {
    if args.directory.join(CLUSTER_FILE).exists() {
        return Err(Failure::with_help(
            format!("`{}` is the directory of a cluster with bundles", args.directory.display()),
            "name another --directory",
        ));
    }

    let age = if args.directory.join(ADMIN_KUBECONFIG).exists() { Age::InUse } else { Age::New };
    let issuing = args.issuing(now, args.validity.unwrap_or(YEAR_SECONDS));
    let mut directory = Directory::open(&args.directory, age, issuing)?;

    let names = &args.certificates_for;
    let services = service_address(&args.service_range(names))?;
    for (pair, spec) in subjects::of_clients().into_iter().chain(subjects::of_servers(services, &[], names)) {
        directory.add_certificate(pair, &spec)?;
    }

    let servers = [("pintle".to_owned(), names[0].with_port(API_PORT))];
    let [authority, certificate, key] =
        [CA.certificate(), ADMIN.certificate(), ADMIN.key()].map(|name| directory.files[&name].as_bytes());
    let text = kubeconfig::text(&servers, authority, "admin", certificate, key);
    directory.set(ADMIN_KUBECONFIG, text, Readers::Owner)?;
    Ok(directory)
}
