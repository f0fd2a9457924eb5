//! Prometheus, Debian's package, scrapes a running cluster, and evaluates the rules and the dashboard of
//! `deploy/monitoring`.

mod cluster;
mod expressions;
mod incidents;
mod prometheus;

use crate::support::run;
use cluster::Cluster;
use expressions::Expression;
use prometheus::Prometheus;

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
    if !prometheus::is_installed() {
        return;
    }

    let cluster = Cluster::start().await;
    let prometheus = Prometheus::start(&cluster).await;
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
    if !prometheus::is_installed() {
        return;
    }

    let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/operations/monitoring/alerts.yaml");
    let tested = run("promtool", &["test", "rules", tests]).await;
    assert_eq!(tested.code, Some(0), "{}{}", tested.stdout, tested.stderr);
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
