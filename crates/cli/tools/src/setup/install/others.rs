//! What the other machines of the cluster show. It changes nothing there.

use super::places::Places;
use super::plan::Plan;
use crate::page_client::PageClient;
use crate::setup::bundle::Bundle;
use crate::setup::cluster::Membership;
use crate::setup::host::{API_PORT, CLIENT_PORT, Host, PEER_PORT, listed};
use crate::setup::layout::{ENCRYPTION, KUBELET_CLIENT, PEER, Pair, STORAGE_CLIENT};
use futures_util::future::join_all;
use pintle_command::access_settings::METRIC;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{printable, spinner};
use pintle_socket::{connect, lookup_host};
use pintle_telemetry::{ConfigReloads, Scrape};
use pintle_tls::{ClientFiles, ClientTls, Pem};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use tokio::time::timeout;

pub(in crate::setup) const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
const METRICS_TIMEOUT: Duration = Duration::from_secs(10);
const ENCRYPTION_METRIC: &str = "apiserver_encryption_config_controller_last_config_info";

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
    Ok(join_all(bundle.others().map(probe)).await.into_iter().flatten().collect())
}

/// Stops unless each other API server has the settings for access of this bundle, or those of an earlier one.
pub(super) async fn check_access_settings(bundle: &Bundle) -> Result<(), Failure> {
    let own = bundle.digests()?;
    let _spinner = spinner("asking the other machines");
    let pages = apiserver_metrics(bundle, bundle.others()).await?;
    if pages.is_empty() && bundle.membership == Membership::Existing && bundle.machines.len() > 1 {
        errln!(
            "warning: no other API server responds, so their settings and keys were not compared with this bundle"
        );
    }

    let mut differences = String::new();
    for (host, page) in pages {
        for (flag, digest) in access_digests(&page) {
            if own.get(flag).is_some_and(|own| own != digest) && !bundle.issued.has_flag(flag, digest) {
                differences += &format!("\n  --{flag} on {host}");
            }
        }
    }

    if differences.is_empty() {
        return Ok(());
    }
    Err(Failure::with_help(
        format!(
            "other API servers have settings that differ from this bundle and from all earlier ones:{differences}"
        ),
        "use the newest bundle. If the setting was edited there, undo that, or put it into the directory of `pintle init`, and run that again",
    ))
}

/// The digests in the metrics of an API server, by flag.
pub(super) fn access_digests(page: &Scrape) -> BTreeMap<&str, &str> {
    page.of_metric(METRIC)
        .filter(|sample| sample.value == 1.0)
        .map(|sample| (sample.label("flag"), sample.label("digest")))
        .collect()
}

/// The hash of the keys that an API server has loaded.
pub(super) fn encryption_hash(page: &Scrape) -> Option<&str> {
    page.of_metric(ENCRYPTION_METRIC).find(|sample| sample.value == 1.0).map(|sample| sample.label("hash"))
}

/// Before an API server starts. With a key that the others lack, it would write Secrets that they can't read.
pub(super) async fn check_encryption(plan: &Plan<'_>) -> Result<(), Failure> {
    let bundle = plan.bundle;
    // It writes with a new key only when all can read that.
    if plan.staged_keys.is_some() {
        return Ok(());
    }

    let own_hash = ConfigReloads::hash(bundle.files[ENCRYPTION].as_bytes());
    let mut different = Vec::new();
    for (host, page) in apiserver_metrics(bundle, bundle.others()).await? {
        match encryption_hash(&page) {
            // During a rotation, one server has this file only when all can read its key.
            Some(hash) if hash == own_hash => return Ok(()),
            Some(_) => different.push(host),
            None => errln!("warning: {host} does not report its {ENCRYPTION}, so the two were not compared"),
        }
    }

    if different.is_empty() {
        return Ok(());
    }
    Err(Failure::with_help(
        format!("the API servers on {} use another {ENCRYPTION} than this one would", listed(different)),
        "use the newest bundle. If a rotation waits for this machine, remove it with `pintle init --remove`, install the other \
         bundles at the same time, and then add it again",
    ))
}

/// Whether another member is already a part of a cluster.
pub(super) async fn have_cluster(bundle: &Bundle) -> Result<bool, Failure> {
    let _spinner = spinner("asking the other machines");
    Ok(metrics(bundle, bundle.others(), CLIENT_PORT, STORAGE_CLIENT).await?.values().any(has_applied_entries))
}

/// Reads the metrics of a member.
pub(super) fn has_applied_entries(page: &Scrape) -> bool {
    page.sum("etcd_server_proposals_applied_total", &[]) > 0.0
}

/// The metrics of the server at `url`.
pub(super) async fn scrape(client: &PageClient, url: &str) -> Result<Scrape, Failure> {
    client.get(&format!("{url}/metrics")).await?.parse().map_err(failed)
}

pub(super) async fn apiserver_metrics<'a>(
    bundle: &Bundle,
    hosts: impl Iterator<Item = &'a Host>,
) -> Result<BTreeMap<&'a Host, Scrape>, Failure> {
    metrics(bundle, hosts, API_PORT, KUBELET_CLIENT).await
}

/// The metrics of those that respond. In a new cluster, none may run yet.
async fn metrics<'a>(
    bundle: &Bundle,
    hosts: impl Iterator<Item = &'a Host>,
    port: u16,
    client: Pair,
) -> Result<BTreeMap<&'a Host, Scrape>, Failure> {
    let client = PageClient::new(bundled_files(bundle, client), METRICS_TIMEOUT)?;
    let get = async |host: &'a Host| Some((host, scrape(&client, &host.url(port)).await.ok()?));
    Ok(join_all(hosts.map(get)).await.into_iter().flatten().collect())
}

pub(super) fn bundled_files(bundle: &Bundle, pair: Pair) -> ClientFiles {
    files_of(pair, |name| Pem::text(&name, bundle.files[&name].clone().into_bytes()))
}

pub(in crate::setup) fn installed_files(pair: Pair) -> ClientFiles {
    files_of(pair, |name| Pem::File(Places::own(Path::new("/"), &name)))
}

fn files_of(pair: Pair, source: impl Fn(String) -> Pem) -> ClientFiles {
    let [ca, certificate, key] =
        [pair.issuer().certificate(), pair.certificate(), pair.key()].map(source).map(Some);
    ClientFiles { ca, certificate, key }
}
