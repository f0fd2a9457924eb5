//! Version and metrics of each running API server. This module only reads.

use super::progress;
use super::report::{Area, Report};
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_meta::KubernetesVersion;
use pintle_meta::time::MicroTime;
use pintle_meta::value::parse;
use pintle_tools::apiservers::Apiserver;
use std::path::Path;
use tokio::runtime::Builder;

/// Upstream: apiserver.IdentityLeaseComponentLabelKey
const IDENTITY_LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases\
                               ?labelSelector=apiserver.kubernetes.io%2Fidentity%3Dkube-apiserver";
/// Age at which the Lease of a server counts as abandoned. It is renewed every 10 seconds, but stays for an hour.
const LEASE_AGE_MAX_MICROS: i64 = 60_000_000;

/// API server that has responded.
pub(super) struct RunningServer {
    pub(super) url: String,
    pub(super) version: KubernetesVersion,
    /// Text of `/metrics`; only read before a change of version.
    pub(super) metrics: String,
}

/// Asks the `named` servers, or else all of the cluster. Each one that is missing from the result is an error in the
/// report.
///
/// # Errors
/// If no runtime can be created.
pub(super) fn read(
    kubeconfig: &Path,
    named: &[String],
    report: &mut Report,
) -> Result<Vec<RunningServer>, Failure> {
    const HELP: &str =
        "pass the kubeconfig of an administrator, and the URLs of all API servers with --apiservers";

    let _bar = progress::waiting("asking");
    let mut running = Vec::new();
    runtime::block_on(&mut Builder::new_current_thread(), async {
        let servers = Apiserver::all(kubeconfig, named).await.unwrap_or_else(|error| {
            report.error(Area::Version, format!("can't find the API servers: {error}"), HELP);
            Vec::new()
        });

        for server in &servers {
            match ask(server, report.is_change).await {
                Ok(answer) => running.push(answer),
                Err(error) => {
                    report.error(Area::Version, format!("can't ask {}: {error}", server.url()), HELP)
                }
            }
        }

        if running.len() == servers.len() {
            check_all_were_asked(&servers, report).await;
        }
        Ok(())
    })?;
    Ok(running)
}

async fn ask(server: &Apiserver, needs_metrics: bool) -> Result<RunningServer, Failure> {
    let version = server.version().await?;
    let metrics = if needs_metrics { server.get("/metrics").await? } else { String::new() };
    Ok(RunningServer { url: server.url().to_owned(), version, metrics })
}

/// Several servers can share an endpoint, if they advertise the address of a load balancer.
async fn check_all_were_asked(servers: &[Apiserver], report: &mut Report) {
    const HELP: &str = "pass the URL of each API server with --apiservers";
    let Some(first) = servers.first() else { return };
    let asked = servers.len();

    match first.get(IDENTITY_LEASES).await.and_then(|leases| renewed_leases(&leases)) {
        Ok(count) if count <= asked => {}
        Ok(count) => {
            let message =
                format!("{count} API servers renew their Leases, but the command has asked {asked}");
            report.warning(Area::Version, message, HELP);
        }
        Err(error) => {
            let help = "pass the kubeconfig of an administrator";
            report.warning(Area::Version, format!("can't count the API servers: {error}"), help);
        }
    }
}

/// Number of Leases in a list that were renewed shortly before the latest one.
fn renewed_leases(list: &str) -> Result<usize, Failure> {
    let list = parse(list.as_bytes()).map_err(failed)?;
    let texts = list.items_at(&["items"]).iter().map(|lease| lease.text_at(&["spec", "renewTime"]));
    let times: Vec<i64> =
        texts.filter_map(|text| MicroTime::parse(text).ok()).map(MicroTime::unix_micros).collect();

    let latest = times.iter().copied().max().unwrap_or_default();
    Ok(times.iter().filter(|time| latest - **time <= LEASE_AGE_MAX_MICROS).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_of_stopped_servers_are_not_counted() {
        let list = r#"{"items": [
            {"spec": {"renewTime": "2026-01-01T10:00:00.000000Z"}},
            {"spec": {"renewTime": "2026-01-01T10:30:09.000000Z"}},
            {"spec": {"renewTime": "2026-01-01T10:30:00.000000Z"}},
            {"spec": {}}]}"#;

        assert_eq!(renewed_leases(list).ok(), Some(2));
        assert_eq!(renewed_leases(r#"{"items": []}"#).ok(), Some(0));
        assert!(renewed_leases("<html>").is_err());
    }
}
