//! Metrics of members, with the names and labels that etcd's alerts and dashboards read, and `--enable-pprof`.

use crate::support::{get, put, start_members};
use flate2::read::GzDecoder;
use pintle_storage::{KeyRange, Storage, WatchRequest};
use pintle_testkit::eventually;
use pintle_testkit::published_metrics::assert_labels_are_listed;
use pintle_tests::member::{Plan, ctl, start_single};
use pintle_tests::{Connection, Directory, Protocol, Sample, request};
use std::collections::BTreeMap;
use std::io::read_to_string;
use std::time::Duration;

/// Values by series, which is a name with its labels.
type Scrape = BTreeMap<String, f64>;

async fn scrape(url: &str) -> Scrape {
    let reply = get(url, "/metrics").await;
    assert_eq!(reply.status, 200);

    let series = |sample: &Sample| {
        let labels = Vec::from_iter(sample.labels.iter().map(|(name, value)| format!("{name}={value:?}")));
        if labels.is_empty() {
            sample.name.clone()
        } else {
            format!("{}{{{}}}", sample.name, labels.join(","))
        }
    };
    pintle_tests::Scrape::parse(reply.text())
        .samples
        .iter()
        .map(|sample| (series(sample), sample.value))
        .collect()
}

/// Sum of all series with this name whose labels contain all `labels`.
fn sum(scrape: &Scrape, name: &str, labels: &[&str]) -> f64 {
    let is_selected = |series: &str| {
        series.split('{').next() == Some(name) && labels.iter().all(|label| series.contains(label))
    };
    scrape.iter().filter(|(series, _)| is_selected(series)).map(|(_, value)| value).sum()
}

/// Waits until a scrape satisfies a condition.
async fn until(url: &str, what: &str, is_met: impl Fn(&Scrape) -> bool) -> Scrape {
    eventually!(Some(scrape(url).await).filter(&is_met), "no {what}").await
}

const WATCH: &str = r#"grpc_method="Watch""#;
/// Codes that raise etcd's alert of failed requests.
const FAILURES: [&str; 7] = [
    "Unknown",
    "FailedPrecondition",
    "ResourceExhausted",
    "Internal",
    "Unavailable",
    "DataLoss",
    "DeadlineExceeded",
];

fn failures(scrape: &Scrape) -> f64 {
    let count_of =
        |code: &&str| sum(scrape, "grpc_server_handled_total", &[WATCH, &format!("grpc_code=\"{code}\"")]);
    FAILURES.iter().map(count_of).sum()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_series_that_alerts_and_dashboards_read_exist() {
    let directory = Directory::new();
    let plan = Plan::new(3, "monitored");
    let _members = start_members(&plan, &directory).await;
    plan.storage().txn(put("key", "value")).await.unwrap();

    let url = &plan.clients[0];
    let name = "etcd_network_peer_round_trip_time_seconds";
    let found = until(url, "round trip to both members", |scrape| {
        let counted = |series: &str| series.starts_with(&format!("{name}_count{{To="));
        scrape.iter().filter(|(series, count)| counted(series) && **count > 0.0).count() == 2
    })
    .await;

    let names = [
        "etcd_server_has_leader",
        "etcd_server_leader_changes_seen_total",
        "etcd_server_proposals_applied_total",
        "etcd_server_proposals_committed_total",
        "etcd_server_proposals_failed_total",
        "etcd_server_proposals_pending",
        "etcd_server_quota_backend_bytes",
        "pintle_storage_disk_available_bytes",
        "pintle_storage_disk_needed_bytes",
        "etcd_mvcc_db_total_size_in_bytes",
        "etcd_mvcc_db_total_size_in_use_in_bytes",
        "etcd_disk_wal_fsync_duration_seconds_bucket",
        "etcd_disk_backend_commit_duration_seconds_bucket",
        "etcd_network_client_grpc_received_bytes_total",
        "etcd_network_client_grpc_sent_bytes_total",
    ];
    for name in names {
        assert!(found.keys().any(|series| series.split('{').next() == Some(name)), "{name}");
    }

    for (name, label) in [
        ("etcd_network_peer_sent_bytes_total", "To=\""),
        ("etcd_network_peer_received_bytes_total", "From=\""),
    ] {
        assert!(sum(&found, name, &[label]) > 0.0, "{name}");
    }
    assert!(
        found["etcd_server_quota_backend_bytes"] > found["etcd_mvcc_db_total_size_in_bytes"],
        "without a quota it is what the disk has space for"
    );

    // A rate needs the value before the first error.
    let labels = [r#"grpc_type="unary""#, r#"grpc_method="LeaseGrant""#, r#"grpc_code="Internal""#];
    let has_labels = |series: &&String| labels.iter().all(|label| series.contains(label));
    let series =
        found.keys().find(|series| series.starts_with("grpc_server_handled_total") && has_labels(series));
    assert_eq!(found[series.expect("it exists before the first call")], 0.0);

    for series in found.keys() {
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        let pairs = labels.split(',').filter_map(|pair| pair.split_once('='));
        assert_labels_are_listed(name, pairs.map(|(label, _)| label));
    }
}

/// etcd counted them as `Unavailable`, which raised an alert whenever API servers were restarted.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_watches_are_not_failures() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let url = &plan.clients[0];

    // A gRPC message with a WatchCreateRequest for the key "k".
    let create = [0, 0, 0, 0, 5, 0x0a, 3, 0x0a, 1, b'k'];
    let headers = [("content-type", "application/grpc"), ("te", "trailers")];
    let mut connection = Connection::plain(url, Protocol::H2).await.unwrap();
    let mut watches = Vec::new();
    for _ in 0..1000 {
        let watch = request("POST", "/etcdserverpb.Watch/Watch", &headers, create.to_vec());
        watches.push(connection.open(watch).await.unwrap());
    }

    let open = scrape(url).await;
    assert_eq!(sum(&open, "grpc_server_started_total", &[WATCH]), 1000.0);
    let streams = [r#"type="stream""#, r#"client_api_version="unknown""#];
    assert_eq!(sum(&open, "etcd_server_client_requests_total", &streams), 1000.0);

    // Half of the streams are reset, and the others lose their connection.
    watches.truncate(500);
    drop(connection);
    drop(watches);

    // Clients that could still send requests.
    for _ in 0..20 {
        let storage = plan.storage();
        let _watch = storage.watch(WatchRequest::new(KeyRange::all())).await.unwrap();
    }

    let started = |scrape: &Scrape| sum(scrape, "grpc_server_started_total", &[WATCH]);
    let handled = |scrape: &Scrape| sum(scrape, "grpc_server_handled_total", &[WATCH]);
    let ended = until(url, "end of all watches", |scrape| handled(scrape) >= started(scrape)).await;
    let failed: Vec<_> = ended
        .iter()
        .filter(|(series, count)| series.contains("handled") && series.contains(WATCH) && **count > 0.0)
        .collect();
    assert_eq!(failures(&ended), 0.0, "{failed:?}");
    assert!(sum(&ended, "grpc_server_handled_total", &[WATCH, "Canceled"]) >= 1000.0, "{failed:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unknown_paths_create_no_series() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let url = &plan.clients[0];
    let before = scrape(url).await.len();

    let mut connection = Connection::plain(url, Protocol::H2).await.unwrap();
    let requests = if pintle_skip::is_long_run() { 10_000 } else { 300 };
    for number in 0..requests {
        let (path, content) = match number % 3 {
            0 => (format!("/etcdserverpb.KV/Method{number}"), "application/grpc"),
            1 => (format!("/service{number}.Name/Range"), "application/grpc"),
            _ => (format!("/page{number}"), "text/plain"),
        };
        connection.send(request("POST", &path, &[("content-type", content)], "")).await.unwrap();
    }

    assert_eq!(scrape(url).await.len(), before);
}

#[tokio::test]
async fn profiles_are_served_only_with_the_flag() {
    let directory = Directory::new();
    let (plan, member) = start_single(&directory).await;
    let url = &plan.clients[0];
    assert_eq!(get(url, "/debug/pprof/").await.status, 404);
    member.stop().await;

    let flags = ["--initial-cluster", &plan.initial_cluster(), "--enable-pprof"];
    let _member = plan.start_with(0, &directory.path().join("first"), &flags);
    plan.healthy().await;

    assert_eq!(get(url, "/debug/pprof/").await.status, 200);
    let profile = get(url, "/debug/pprof/profile?seconds=1").await;
    assert_eq!(profile.status, 200);
    assert!(profile.body.starts_with(b"\x1f\x8b"));
}

#[tokio::test]
async fn counters_of_leases_and_keys_have_the_meanings_of_etcd() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    for _ in 0..3 {
        let granted = plan.ctl("lease grant 600").await.assert_success();
        let id = granted.split(' ').nth(1).unwrap();
        for command in ["put key value --lease", "lease keep-alive --once", "lease revoke"] {
            plan.ctl(&format!("{command} {id}")).await.assert_success();
        }
    }

    let scrape = scrape(&plan.clients[0]).await;
    for name in [
        "debugging_lease_granted",
        "debugging_lease_renewed",
        "debugging_lease_revoked",
        "mvcc_put",
        "mvcc_delete",
    ] {
        assert_eq!(scrape.get(&format!("etcd_{name}_total")), Some(&3.0), "{name}");
    }
    assert_eq!(scrape.get("pintle_storage_leases"), Some(&0.0));
    assert_eq!(scrape.get("etcd_debugging_mvcc_keys_total"), Some(&0.0));
}

#[tokio::test]
async fn compactions_snapshots_and_log_writes_are_measured() {
    let directory = Directory::new();
    let plan = Plan::new(1, "measured");
    let flags = ["--initial-cluster", &plan.initial_cluster(), "--snapshot-log-bytes", "65536"];
    let _member = plan.start_with(0, &directory.path().join("first"), &flags);
    plan.healthy().await;
    let url = &plan.clients[0];

    let compactions = "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count";
    let snapshots = "etcd_debugging_snap_save_total_duration_seconds_count";
    let before = scrape(url).await;
    assert_eq!(before.get(compactions), Some(&0.0));

    // Random bytes, which the log can't compress.
    let storage = plan.storage();
    for _ in 0..4 {
        storage.txn(put("key", Vec::from_iter((0..50_000).map(|_| rand::random::<u8>())))).await.unwrap();
    }
    plan.ctl(&format!("compact {}", storage.revision().await.unwrap().get())).await.assert_success();

    until(url, "compaction and snapshot", |scrape| {
        scrape[compactions] == 1.0 && scrape[snapshots] > before[snapshots]
    })
    .await;
    // A scrape reads the counters before the histograms, so only the next one is sure to have the removed keys.
    let after = scrape(url).await;
    assert_eq!(after["etcd_debugging_mvcc_db_compaction_keys_total"], 3.0);
    let pauses = "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count";
    assert!(after[pauses] > before[pauses]);
    assert!(
        after["etcd_disk_wal_write_bytes_total"] - before["etcd_disk_wal_write_bytes_total"] >= 200_000.0
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn late_heartbeats_and_slow_reads_are_counted() {
    let directory = Directory::new();
    let plan = Plan::new(3, "slow");
    let members = start_members(&plan, &directory).await;

    // The pause is longer than two heartbeats. If it causes an election, the next leader is paused.
    let late = "etcd_server_heartbeat_send_failures_total";
    eventually!({
        for (member, url) in members.iter().zip(&plan.clients) {
            let before = scrape(url).await;
            if before["etcd_server_is_leader"] == 1.0 {
                member.pause();
                tokio::time::sleep(Duration::from_millis(300)).await;
                member.resume();
                return scrape(url).await[late] >= before[late] + 2.0;
            }
        }
        false
    })
    .await;

    // Without a quorum, the read waits for its read index in vain.
    let url = &plan.clients[0];
    let before = scrape(url).await;
    members[1..].iter().for_each(|member| member.pause());
    eventually!({
        ctl(&["--endpoints", url, "--command-timeout=1s", "get", "key"]).await;
        let after = scrape(url).await;
        ["etcd_server_slow_apply_total", "etcd_server_slow_read_indexes_total"]
            .iter()
            .all(|name| after[*name] > before[*name])
    })
    .await;
}

#[tokio::test]
async fn page_is_compressed_on_request_and_has_the_types_of_etcd() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;

    let mut connection = Connection::plain(&plan.clients[0], Protocol::H1).await.unwrap();
    let reply = connection.get("/metrics", &[("accept-encoding", "zstd, gzip")]).await;
    assert_eq!(reply.header("content-encoding"), "gzip");

    let text = read_to_string(GzDecoder::new(&reply.body[..])).unwrap();
    for name in ["server_proposals_applied", "server_proposals_committed", "disk_wal_write_bytes"] {
        assert!(text.contains(&format!("# TYPE etcd_{name}_total gauge\n")), "{name}");
    }
}
