//! Prometheus, Debian's package, scrapes a running cluster, and evaluates the rules and the dashboard of
//! `deploy/monitoring`.

mod cluster;
mod differential;
mod expressions;
mod faults;
mod mistakes;
mod slow_call;

use crate::support::run;
use cluster::{Cluster, copy_certificates};
use expressions::{Expression, RULES, source};
use pintle_launcher::free_ports;
use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_testkit::process::Process;
use pintle_tests::{Connection, Directory, Protocol, program};
use regex::Regex;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for the first series of an expression.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Expressions without series in a healthy cluster: a part of each, and the reason.
const EMPTY: [(&str, &str); 4] = [
    ("absent(up", "there are API servers and members"),
    (r#"state="unreadable""#, "all values can be decrypted"),
    (r#"status!="OK""#, "all values can be encrypted"),
    (r#"status="failure""#, "the encryption configuration is valid"),
];

fn is_empty_when_healthy(expression: &Expression) -> bool {
    EMPTY.iter().any(|(part, _)| expression.text.contains(part))
}

#[tokio::test]
async fn rules_and_dashboard_find_their_metrics() {
    if !has_prometheus() {
        return;
    }

    let cluster = Cluster::start().await;
    let prometheus = Prometheus::start(&cluster, &source(RULES)).await;
    let expressions = expressions::all();
    assert!(expressions.len() > 50, "{expressions:?}");

    let mut missing = Vec::new();
    for expression in expressions.iter().filter(|expression| !is_empty_when_healthy(expression)) {
        if !prometheus.has_series(&expression.without_condition()).await {
            missing.push(expression);
        }
    }
    assert!(missing.is_empty(), "no series for {missing:#?}");

    for expression in expressions.iter().filter(|expression| is_empty_when_healthy(expression)) {
        assert_eq!(prometheus.query(&expression.text).await.unwrap(), [], "{expression:?}");
        for metric in expression.metrics() {
            assert!(prometheus.has_series(metric).await, "no metric {metric} for {expression:?}");
        }
    }

    assert_eq!(prometheus.query(r#"ALERTS{alertstate="firing"}"#).await.unwrap(), []);
}

#[tokio::test]
async fn alerts_fire_when_their_fault_lasts() {
    if !has_prometheus() {
        return;
    }

    let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/operations/monitoring/alerts.yaml");
    let tested = run("promtool", &["test", "rules", tests]).await;
    assert_eq!(tested.code, Some(0), "{}{}", tested.stdout, tested.stderr);
}

#[test]
fn promtool_expects_each_alert_to_fire() {
    let tests = include_str!("alerts.yaml");
    for alert in expressions::alerts() {
        let expected = format!("- {{labels: '{{alertname=\"{}\"", alert.name);
        assert!(tests.contains(&expected), "alerts.yaml does not expect {}", alert.name);
    }
}

#[test]
fn each_alert_links_to_the_section_that_names_it() {
    let page = include_str!("../../../docs/operations/troubleshooting.md");
    let section_at = |anchor: &str| {
        let mut sections = page.split("\n## ").filter_map(|section| section.split_once('\n'));
        sections.find(|(title, _)| title.to_lowercase().replace(' ', "-") == anchor).map(|(_, text)| text)
    };

    let alerts = expressions::alerts();
    assert!(alerts.len() > 20, "{alerts:?}");
    for alert in alerts {
        let anchor = alert.runbook_url.strip_prefix("docs/operations/troubleshooting.md#");
        let section = anchor.and_then(section_at).unwrap_or_else(|| panic!("no section for {alert:?}"));
        assert!(section.contains(&format!("`{}`", alert.name)), "the section does not name {alert:?}");
    }
}

/// Runs Prometheus with `deploy/monitoring/prometheus.yml`, and queries its HTTP API.
///
/// Running Prometheus; killed on drop.
pub(crate) struct Prometheus {
    url: String,
    /// Time until which all series must exist.
    deadline: Instant,
    _process: Process,
    _directory: Directory,
}

/// Whether Prometheus is installed; prints `SKIPPED` when it is not.
fn has_prometheus() -> bool {
    let is_installed = program::exists("prometheus") && program::exists("promtool");
    if !is_installed {
        pintle_tests::skip("install prometheus and promtool (Debian: prometheus)");
    }
    is_installed
}

impl Prometheus {
    /// Starts Prometheus for a cluster, with this text in `rules.yaml`.
    pub(crate) async fn start(cluster: &Cluster, rules: &str) -> Prometheus {
        let directory = Directory::new();
        copy_certificates(cluster, directory.path());
        directory.write("rules.yaml", rules);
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
