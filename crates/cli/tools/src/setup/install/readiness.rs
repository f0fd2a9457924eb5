//! Waits for the services of this machine, and finds out for whom they wait.

use super::machine::{APISERVER, STORAGE, property};
use super::others::{
    self, Absent, PROBE_TIMEOUT, access_digests, bundled_files, installed_files, reasons, scrape,
};
use crate::page_client::PageClient;
use crate::setup::bundle::Bundle;
use crate::setup::cluster::Membership;
use crate::setup::host::{API_PORT, CLIENT_PORT};
use crate::setup::layout::{KUBELET_CLIENT, STORAGE_CLIENT};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::spinner;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const START_METRIC: &str = "process_start_time_seconds";
const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// Time in which a member finds a leader, if it has the others that it needs.
const FORMING_TIME: Duration = Duration::from_secs(5);

pub(super) enum Readiness {
    Ready,
    /// A new cluster can't form before these machines are installed.
    WaitsFor(Vec<Absent>),
}

pub(super) async fn wait(bundle: &Bundle, time_limit: Duration) -> Result<Readiness, Failure> {
    let spinner = spinner("waiting");
    let begun = Instant::now();

    for (unit, port, client) in
        [(STORAGE, CLIENT_PORT, STORAGE_CLIENT), (APISERVER, API_PORT, KUBELET_CLIENT)]
    {
        spinner.set_message(format!("waiting for {unit}"));
        let client = PageClient::new(installed_files(client), PROBE_TIMEOUT)?;
        let url = bundle.host.url(port);

        while let Err(problem) = client.get(&format!("{url}/readyz")).await {
            let help = format!(
                "`journalctl --unit {unit}` shows why. Remove the cause, and repeat this command with the newest bundle"
            );
            if property(unit, "ActiveState")? == "failed" {
                return Err(Failure::with_help(format!("{unit} has failed"), &help));
            }
            if unit == STORAGE
                && begun.elapsed() >= FORMING_TIME.min(time_limit)
                && let Some(absent) = missing_founders(bundle, &client).await?
            {
                return Ok(Readiness::WaitsFor(absent));
            }

            if begun.elapsed() >= time_limit {
                let absent = reasons(&others::absent(bundle).await?);
                return Err(Failure::with_help(
                    format!("{unit} is not ready after {time_limit:?}: {url}: {problem}{absent}"),
                    &help,
                ));
            }
            sleep(PROBE_INTERVAL).await;
        }
    }
    Ok(Readiness::Ready)
}

/// Tells the present process of this machine's API server from later ones. `None` if it does not respond.
pub(super) async fn process_of_apiserver(bundle: &Bundle) -> Result<Option<f64>, Failure> {
    let page = scrape(&apiserver_client(bundle)?, &bundle.host.url(API_PORT)).await;
    Ok(page.ok().and_then(|page| page.total(START_METRIC, &[])))
}

fn apiserver_client(bundle: &Bundle) -> Result<PageClient, Failure> {
    PageClient::new(bundled_files(bundle, KUBELET_CLIENT), PROBE_TIMEOUT)
}

/// Waits until the API server of this machine is ready with the settings of the bundle, and is not the `outdated` process.
pub(super) async fn wait_for_settings(
    bundle: &Bundle,
    outdated: Option<f64>,
    time_limit: Duration,
    help: &str,
) -> Result<(), Failure> {
    let _spinner = spinner("waiting for the settings of the API server");
    let wanted = bundle.digests()?;
    let client = apiserver_client(bundle)?;
    let url = bundle.host.url(API_PORT);

    let check = async || {
        let page = scrape(&client, &url).await?;
        if outdated.is_some() && page.total(START_METRIC, &[]) == outdated {
            return Err(failed("it has not restarted"));
        }
        let differs = |(flag, digest): &(&str, &str)| wanted.get(flag).is_some_and(|wanted| wanted != digest);
        if let Some((flag, _)) = access_digests(&page).into_iter().find(differs) {
            return Err(failed(format!("it runs with another --{flag} than that of the bundle")));
        }
        client.get(&format!("{url}/readyz")).await
    };

    let deadline = Instant::now() + time_limit;
    while let Err(problem) = check().await {
        if Instant::now() >= deadline {
            return Err(Failure::with_help(
                format!("the API server is not ready after {time_limit:?}: {problem}"),
                help,
            ));
        }
        sleep(PROBE_INTERVAL).await;
    }
    Ok(())
}

/// The machines without which a new cluster can't form; `None` if the member may become ready by itself.
///
/// # Errors
/// If a cluster that has existed lacks a majority. That must not count as a success.
async fn missing_founders(bundle: &Bundle, client: &PageClient) -> Result<Option<Vec<Absent>>, Failure> {
    let Ok(metrics) = scrape(client, &bundle.host.url(CLIENT_PORT)).await else {
        return Ok(None);
    };
    let absent = others::absent(bundle).await?;
    if absent.is_empty() || metrics.sum("etcd_server_has_leader", &[]) == 1.0 {
        return Ok(None);
    }

    if bundle.membership == Membership::Initial && !others::has_applied_entries(&metrics) {
        return Ok(Some(absent));
    }
    if 2 * absent.len() >= bundle.machines.len() {
        return Err(Failure::with_help(
            format!(
                "this machine is installed, but its member has no quorum without these:{}",
                reasons(&absent)
            ),
            "go on with `pintle install` there. If a majority has lost its data, see docs/install/chores.md",
        ));
    }
    Ok(None)
}
