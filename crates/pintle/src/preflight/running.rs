//! Version and metrics of each running API server. This module only reads.

use super::progress;
use super::report::{Area, Report};
use pintle_command::failure::{Failure, failed};
use pintle_command::runtime;
use pintle_meta::KubernetesVersion;
use pintle_meta::value::parse;
use pintle_tools::apiservers::Apiserver;
use std::path::Path;
use tokio::runtime::Builder;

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
        Ok(())
    })?;
    Ok(running)
}

async fn ask(server: &Apiserver, needs_metrics: bool) -> Result<RunningServer, Failure> {
    let version = version_in(&server.get("/version").await?);
    let version = version.ok_or_else(|| failed("/version has no minor version"))?;

    let metrics = if needs_metrics { server.get("/metrics").await? } else { String::new() };
    Ok(RunningServer { url: server.url().to_owned(), version, metrics })
}

/// In upstream's emulation, `minor` is that of the program. Vendors append a `+` to it.
fn version_in(text: &str) -> Option<KubernetesVersion> {
    let document = parse(text.as_bytes()).ok()?;
    let minors = ["emulationMinor", "minor"].map(|field| document.text_at(&[field]));
    let minor = minors.into_iter().find(|minor| !minor.is_empty())?;
    minor.trim_end_matches('+').parse().ok().map(KubernetesVersion::new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emulated_version_wins() {
        let cases = [
            (r#"{"minor": "36", "emulationMinor": "35"}"#, Some(35)),
            (r#"{"minor": "32+"}"#, Some(32)),
            (r#"{"minor": ""}"#, None),
            ("<html>", None),
        ];
        for (text, expected) in cases {
            assert_eq!(version_in(text).map(KubernetesVersion::minor), expected, "{text}");
        }
    }
}
