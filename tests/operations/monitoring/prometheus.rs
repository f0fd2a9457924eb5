//! Runs Prometheus with `deploy/monitoring/prometheus.yml`, and queries its HTTP API.

use super::cluster::{Cluster, copy_certificates};
use super::expressions::{RULES, source};
use crate::support::run;
use pintle_launcher::free_ports;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::process::Process;
use pintle_tests::program;
use pintle_tests::{Connection, Directory, Protocol};
use regex::Regex;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for the first series of an expression.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Running Prometheus; killed on drop.
pub(crate) struct Prometheus {
    url: String,
    /// Time until which all series must exist.
    deadline: Instant,
    _process: Process,
    _directory: Directory,
}

/// Whether Prometheus is installed; prints `SKIPPED` when it is not.
pub(crate) fn is_installed() -> bool {
    let is_installed = program::exists("prometheus") && program::exists("promtool");
    if !is_installed {
        pintle_tests::skip("install prometheus and promtool (Debian: prometheus)");
    }
    is_installed
}

impl Prometheus {
    /// Starts Prometheus for a cluster.
    pub(crate) async fn start(cluster: &Cluster) -> Prometheus {
        let directory = Directory::new();
        copy_certificates(cluster, directory.path());
        directory.write("rules.yaml", &source(RULES));
        let config = directory.write("prometheus.yml", &configuration(cluster));
        run("promtool", &["check", "config", config.to_str().unwrap()]).await.assert_success();

        let address = format!("127.0.0.1:{}", free_ports(1).unwrap()[0]);
        let mut command = std::process::Command::new("prometheus");
        command.arg(format!("--config.file={}", config.display()));
        command.arg(format!("--storage.tsdb.path={}", directory.path().join("data").display()));
        command.arg(format!("--web.listen-address={address}"));

        let process = Process::spawn(command, directory.path().join("log"));
        let deadline = Instant::now() + TIMEOUT;
        Prometheus { url: format!("http://{address}"), deadline, _process: process, _directory: directory }
    }

    /// Series of an expression. Fails if Prometheus is not ready, or rejects the expression.
    pub(crate) async fn query(&self, expression: &str) -> io::Result<Vec<Value>> {
        let encoded: String = expression.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let mut connection = Connection::plain(&self.url, Protocol::H1).await?;
        let response = connection.get(&format!("/api/v1/query?query={encoded}"), &[]).await;
        if response.status != 200 {
            return Err(io::Error::other(response.text()));
        }

        let body = parse(&response.body).unwrap();
        Ok(body.at(&["data", "result"]).and_then(Value::as_list).unwrap().to_vec())
    }

    /// Waits until an expression has series. Rates need two scrapes, and rules one evaluation.
    pub(crate) async fn has_series(&self, expression: &str) -> bool {
        loop {
            match self.query(expression).await {
                Ok(series) if !series.is_empty() => return true,
                // Prometheus does not listen yet, or has no series yet.
                _ if Instant::now() < self.deadline => sleep(Duration::from_millis(200)).await,
                Ok(_) => return false,
                Err(error) => panic!("{expression}: {error}"),
            }
        }
    }
}

/// The configuration of `deploy/monitoring` with the addresses of this cluster, and shorter intervals. A scrape
/// times out after one interval, so that has to be enough for a busy machine.
fn configuration(cluster: &Cluster) -> String {
    let text = source("prometheus.yml")
        .replace("scrape_interval: 30s", "scrape_interval: 5s\n  evaluation_interval: 1s");
    let members: Vec<&str> = cluster.storage.iter().map(|url| url.trim_start_matches("http://")).collect();
    let text = replace(&text, ":6443", &cluster.servers);
    let text = replace(&text, ":2382", &[&cluster.archiver]);
    replace(&text, ":2381", &members)
}

/// Replaces the lists of targets with this port.
fn replace(text: &str, port: &str, targets: &[impl AsRef<str>]) -> String {
    let targets: Vec<String> = targets.iter().map(|target| format!("{:?}", target.as_ref())).collect();
    let pattern = Regex::new(&format!(r#"targets: \[[^\]]*{port}"\]"#)).unwrap();
    assert!(pattern.is_match(text), "no target has the port {port}");
    pattern.replace_all(text, format!("targets: [{}]", targets.join(", "))).into_owned()
}
