//! Prometheus, Debian's package, scrapes a running cluster, and evaluates the rules and the dashboard of
//! `deploy/monitoring`.

mod cluster;
mod expressions;
mod prometheus;

use cluster::Cluster;
use expressions::Expression;
use prometheus::{Prometheus, promtool};

/// Expressions without series in a healthy cluster: a part of each, and the reason.
const EMPTY: [(&str, &str); 2] = [
    ("absent(up", "there are API servers"),
    ("apiserver_request_terminations_total", "no request was given up"),
];

fn is_empty_in_health(expression: &Expression) -> bool {
    EMPTY.iter().any(|(part, _)| expression.text.contains(part))
}

#[tokio::test]
async fn rules_and_dashboard_find_their_metrics() {
    if !prometheus::is_here() {
        return;
    }
    let cluster = Cluster::start().await;
    let prometheus = Prometheus::start(&cluster).await;
    let expressions = expressions::all();
    assert!(expressions.len() > 50, "{expressions:?}");
    let mut missing = Vec::new();
    for expression in expressions.iter().filter(|expression| !is_empty_in_health(expression)) {
        if !prometheus.has_series(&expression.without_condition()).await {
            missing.push(expression);
        }
    }
    assert!(missing.is_empty(), "no series for {missing:#?}");
    for expression in expressions.iter().filter(|expression| is_empty_in_health(expression)) {
        assert_eq!(prometheus.query(&expression.text).await.unwrap(), [], "{expression:?}");
    }
    assert_eq!(prometheus.query(r#"ALERTS{alertstate="firing"}"#).await.unwrap(), []);
}

#[tokio::test]
async fn alerts_fire_when_their_fault_lasts() {
    if !prometheus::is_here() {
        return;
    }
    let tests = concat!(env!("CARGO_MANIFEST_DIR"), "/operations/monitoring/alerts.yaml");
    let tested = promtool(&["test", "rules", tests]).await;
    assert_eq!(tested.code, Some(0), "{}{}", tested.stdout, tested.stderr);
}
