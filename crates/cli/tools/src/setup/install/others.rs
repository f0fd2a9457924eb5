//! What the other machines of the cluster show. It changes nothing there.

use crate::page_client::PageClient;
use crate::setup::bundle::Bundle;
use crate::setup::changes::read;
use crate::setup::cluster::Membership;
use crate::setup::host::{API_PORT, CLIENT_PORT, Host, PEER_PORT, listed};
use crate::setup::layout::{ENCRYPTION, KUBELET_CLIENT, PEER, Pair, STORAGE_CLIENT};
use futures_util::future::join_all;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{printable, spinner};
use pintle_socket::{connect, lookup_host};
use pintle_telemetry::ConfigReloads;
use pintle_tls::{ClientFiles, ClientTls, Pem};
use std::path::Path;
use std::time::Duration;
use tokio::time::timeout;

pub(super) const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
const METRICS_TIMEOUT: Duration = Duration::from_secs(10);
const ENCRYPTION_METRIC: &str = "apiserver_encryption_config_controller_last_config_info{";
const SETTINGS: &str = "/etc/pintle";

/// A machine whose member this one can't connect to.
pub(super) struct Absent {
    pub(super) host: Host,
    reason: String,
}

/// One line for each machine, each after a line break.
pub(super) fn reasons(absent: &[Absent]) -> String {
    Vec::from_iter(absent.iter().map(|Absent { host, reason }| format!("\n  {host}: {reason}"))).concat()
}

/// Makes the handshake that the member makes, so that an expired certificate counts too.
pub(super) async fn absent(bundle: &Bundle) -> Result<Vec<Absent>, Failure> {
    let tls = ClientTls::load_for_storage(installed_files(PEER)).map_err(failed)?;
    let probe = async |host: &Host| {
        let name = host.to_string();
        let addresses = lookup_host(&name, PEER_PORT).await;
        let connecting = async { tls.connect(&name, connect(addresses?).await?).await };
        let reason = match timeout(PROBE_TIMEOUT, connecting).await {
            Ok(Ok(_)) => return None,
            Ok(Err(error)) => printable(&error.to_string()),
            Err(_) => format!("port {PEER_PORT} does not respond"),
        };
        Some(Absent { host: host.clone(), reason })
    };
    Ok(join_all(others(bundle).map(probe)).await.into_iter().flatten().collect())
}

/// A bundle may be from before the rotation of a key. Its API server would write Secrets that the others can't read.
pub(super) async fn check_encryption(bundle: &Bundle) -> Result<(), Failure> {
    let path = Path::new(SETTINGS).join(ENCRYPTION);
    let own = read(&path)?.unwrap_or_else(|| bundle.files[ENCRYPTION].clone());
    let own_hash = ConfigReloads::hash(own.as_bytes());

    let pages = metrics(bundle, API_PORT, KUBELET_CLIENT).await?;
    if pages.is_empty() && bundle.membership == Membership::Existing && bundle.machines.len() > 1 {
        errln!(
            "warning: no other API server responds, so make sure yourself that all have the same {ENCRYPTION}"
        );
    }

    let mut different = Vec::new();
    for (host, page) in pages {
        match page.lines().find(|line| line.starts_with(ENCRYPTION_METRIC) && line.ends_with(" 1")) {
            // During a rotation, the servers differ by one step.
            Some(line) if line.contains(&own_hash) => return Ok(()),
            Some(_) => different.push(host),
            None => errln!("warning: {host} does not report its {ENCRYPTION}, so the two were not compared"),
        }
    }

    if different.is_empty() {
        return Ok(());
    }
    let help = if path.exists() {
        format!("keep a copy of {}, put theirs in its place, and repeat this command", path.display())
    } else {
        format!(
            "copy their {} to the directory of `pintle init`, run that again, and install the new bundle",
            path.display()
        )
    };
    Err(Failure::with_help(
        format!("the API servers on {} use another {ENCRYPTION} than this one would", listed(different)),
        &help,
    ))
}

/// Whether another member is already a part of a cluster.
pub(super) async fn have_cluster(bundle: &Bundle) -> Result<bool, Failure> {
    Ok(metrics(bundle, CLIENT_PORT, STORAGE_CLIENT).await?.iter().any(|(_, page)| has_applied_entries(page)))
}

/// Reads the metrics of a member.
pub(super) fn has_applied_entries(page: &str) -> bool {
    page.lines()
        .filter_map(|line| line.strip_prefix("etcd_server_proposals_applied_total "))
        .any(|index| index != "0")
}

/// The metrics of those that respond. In a new cluster, none may run yet.
async fn metrics(bundle: &Bundle, port: u16, client: Pair) -> Result<Vec<(&Host, String)>, Failure> {
    let _spinner = spinner("asking the other machines");
    let files = files_of(client, |name| Pem::text(&name, bundle.files[&name].clone().into_bytes()));
    let client = PageClient::new(files, METRICS_TIMEOUT)?;

    let get = async |host: &Host| client.get(&format!("{}/metrics", host.url(port))).await;
    let pages = join_all(others(bundle).map(get)).await;
    Ok(others(bundle).zip(pages).filter_map(|(host, page)| Some((host, page.ok()?))).collect())
}

fn others(bundle: &Bundle) -> impl Iterator<Item = &Host> {
    bundle.machines.iter().filter(|host| **host != bundle.host)
}

pub(super) fn installed_files(pair: Pair) -> ClientFiles {
    files_of(pair, |name| Pem::File(Path::new(SETTINGS).join(name)))
}

fn files_of(pair: Pair, source: impl Fn(String) -> Pem) -> ClientFiles {
    let [ca, certificate, key] =
        [pair.issuer().certificate(), pair.certificate(), pair.key()].map(source).map(Some);
    ClientFiles { ca, certificate, key }
}
