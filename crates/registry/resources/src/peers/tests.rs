//! What a server concludes from the keys and the discovery of its peers. No test connects to one.

use super::*;
use crate::aggregation::client_tls;
use pintle_config::{AggregationConfig, FeatureGates, RuntimeConfig};
use pintle_meta::value::parse;
use pintle_transport::{AllowedAddresses, Dialer, HttpOptions};
use std::time::UNIX_EPOCH;

const JOBS: &str = "batch/v1/jobs";

fn address() -> SocketAddr {
    ([127, 0, 0, 1], 6443).into()
}

/// Peers of a server without `batch/v1`.
fn peers(can_proxy: bool) -> Peers {
    let mut runtime_config = RuntimeConfig::default();
    runtime_config.set("batch/v1", false).unwrap();
    let served = ServedResources::new(&runtime_config, FeatureGates::default(), UNIX_EPOCH);

    let tls = client_tls(&AggregationConfig::default(), None, true).unwrap();
    let dialer = Dialer::new(tls, Duration::from_secs(1), AllowedAddresses::Anywhere);
    let http = HttpClient::new(dialer, HttpOptions::default());
    Peers::with_client(if can_proxy { Some(http) } else { None }, &served)
}

/// Key of the only peer.
fn key(resources: Option<&str>) -> BTreeMap<Str, PeerKey> {
    let key =
        PeerKey { address: Some(address()), resources: resources.map(str::to_owned), custom_overrides: None };
    BTreeMap::from([("peer".into(), key)])
}

fn batch_discovery() -> Option<Vec<Value>> {
    let group =
        r#"{"metadata":{"name":"batch"},"versions":[{"version":"v1","resources":[{"resource":"jobs"}]}]}"#;
    Some(vec![parse(group.as_bytes()).unwrap()])
}

fn outcome(peers: &Peers, name: &str) -> &'static str {
    match peers.served_by(|| name.to_owned()) {
        ServedBy::Nobody => "nobody",
        ServedBy::Unknown => "unknown",
        ServedBy::Peers(reachable) if reachable.is_empty() => "unreachable",
        ServedBy::Peers(_) => "reachable",
    }
}

fn added_groups(peers: &Peers) -> usize {
    let mut document = Value::map();
    peers.add_to_discovery(&mut document);
    document.items_at(&["items"]).len()
}

#[tokio::test]
async fn published_resources_are_known_without_a_connection() {
    let peers = peers(false);
    assert_eq!(outcome(&peers, JOBS), "unknown");

    let keys = key(Some("/v1:pods,pods/new batch/v1:jobs later=format"));
    assert!(peers.sync(keys.clone()));
    assert!(!peers.sync(keys));

    for name in ["batch", "batch/v1", JOBS, "/v1/pods/new"] {
        assert_eq!(outcome(&peers, name), "unreachable", "{name}");
    }
    for name in ["batch/v2", "batch/v1/cronjobs", "batch/v1/jobs/status", "/v1/pods"] {
        assert_eq!(outcome(&peers, name), "nobody", "{name}");
    }
    assert!(peers.to_discover().is_empty());
}

#[tokio::test]
async fn peer_with_the_same_resources_costs_nothing() {
    let peers = peers(true);
    peers.sync(key(Some(peers.own_resources())));

    assert!(peers.own.contains("apps/v1/deployments/scale"));
    assert!(matches!(peers.served_by(|| panic!("no name is needed")), ServedBy::Nobody));
    assert!(peers.to_discover().is_empty());
}

#[tokio::test]
async fn other_peers_are_known_only_from_their_discovery() {
    let without_proxy = peers(false);
    without_proxy.sync(key(None));
    assert_eq!(outcome(&without_proxy, JOBS), "nobody");

    let peers = peers(true);
    peers.sync(key(None));
    assert_eq!(outcome(&peers, JOBS), "unknown");
    assert_eq!(peers.to_discover().len(), 1);

    peers.set_discovery("peer", address(), batch_discovery());
    peers.sync(key(None));
    assert_eq!(outcome(&peers, JOBS), "reachable");
    assert_eq!(outcome(&peers, "batch/v1/cronjobs"), "nobody");
    assert_eq!(added_groups(&peers), 1);

    // It hangs, but still renews its key.
    peers.set_discovery("peer", address(), None);
    assert_eq!(outcome(&peers, JOBS), "unreachable");
    assert_eq!(added_groups(&peers), 0);
}

#[tokio::test]
async fn peer_that_was_never_discovered_may_serve_any_built_in_resource() {
    let may_serve_jobs = |peers: &Peers| peers.may_be_served_by_unknown_peer("batch", "v1", "jobs");

    let without_proxy = peers(false);
    without_proxy.sync(key(Some("")));
    assert!(!may_serve_jobs(&without_proxy));
    without_proxy.sync(key(None));
    assert!(may_serve_jobs(&without_proxy));
    assert!(without_proxy.may_be_served_by_unknown_peer("resource.k8s.io", "v1", "devicetaintrules"));
    for (group, version, resource) in
        [("", "v1", "pods"), ("batch", "v2", "jobs"), ("example.com", "v1", "jobs")]
    {
        assert!(!without_proxy.may_be_served_by_unknown_peer(group, version, resource), "{group}/{version}");
    }

    let peers = peers(true);
    peers.sync(key(None));
    peers.set_discovery("peer", address(), None);
    assert!(may_serve_jobs(&peers));

    peers.set_discovery("peer", address(), Some(Vec::new()));
    peers.set_discovery("peer", address(), None);
    peers.sync(BTreeMap::new());
    assert!(!may_serve_jobs(&peers));

    // It has started again.
    peers.sync(key(None));
    assert!(may_serve_jobs(&peers));
}

#[tokio::test(start_paused = true)]
async fn resources_of_a_peer_that_is_gone_count_for_the_grace_period() {
    let peers = peers(true);
    peers.sync(key(Some("batch/v1:jobs")));
    peers.set_discovery("peer", address(), batch_discovery());
    assert_eq!(outcome(&peers, JOBS), "reachable");

    peers.sync(BTreeMap::new());
    peers.wait_gone(address()).await;
    // The response to a request from before.
    assert!(!peers.set_discovery("peer", address(), batch_discovery()));

    tokio::time::advance(GRACE_PERIOD / 2).await;
    peers.sync(BTreeMap::new());
    assert_eq!(outcome(&peers, JOBS), "unreachable");

    tokio::time::advance(GRACE_PERIOD / 2).await;
    peers.sync(BTreeMap::new());
    assert_eq!(outcome(&peers, JOBS), "nobody");
    assert_eq!(*peers.known.borrow(), Some(BTreeMap::new()));
}

#[tokio::test]
async fn extra_resources_include_those_of_peers_that_have_just_come_or_gone() {
    let jobs = BTreeSet::from([GroupResource::new("batch", "jobs")]);
    let keys = key(Some("/v1:pods,pods/new batch/v1:jobs,jobs/status"));

    let peers = peers(false);
    assert_eq!(peers.possible_extra_resources(&BTreeMap::new()), BTreeSet::new());
    assert_eq!(peers.possible_extra_resources(&keys), jobs);

    peers.sync(keys);
    peers.sync(BTreeMap::new());
    assert_eq!(peers.possible_extra_resources(&BTreeMap::new()), jobs);
    assert!(peers.possible_extra_resources(&key(None)).contains(&GroupResource::new("batch", "cronjobs")));
}
