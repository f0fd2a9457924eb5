//! Real faults raise their alerts in Prometheus, and a healthy cluster raises none. The rules are those of
//! `deploy/monitoring` with shorter times, and with the same thresholds.
//!
//! Each fault lasts until its alerts fire, so a slow machine only makes the test longer.

use super::cluster::{CONFIG_MAP, Cluster, add_webhook};
use super::expressions::{RULES, source};
use super::{Prometheus, has_prometheus};
use crate::support::CONFIG_MAPS;
use futures_util::future::join_all;
use pintle_testkit::eventually;
use pintle_tests::{Connection, Directory, Planned, WebhookServer, request};
use regex::{Captures, Regex};
use serde_json::json;
use std::time::Duration;
use tokio::net::TcpSocket;
use tokio::time::{Instant, timeout};

/// Seconds for each minute of a range. A rate over five minutes then has three scrapes.
const RANGE_SECONDS: u64 = 3;
/// Milliseconds for each minute that an alert waits.
const WAITING_MILLISECONDS: u64 = 300;

/// The flood grows until its slowest request takes this long, or until it has `FLOOD_MAX` clients.
const FLOOD_LATENCY: Duration = Duration::from_secs(3);
const FLOOD_MAX: usize = 512;
/// Time after which a client gives up on frozen storage.
const CLIENT_TIMEOUT: Duration = Duration::from_millis(500);
/// Time limit for the wait until no alert is active. The other tests can keep two cores full for most of this time, and
/// the round trips between the members are then really slow.
const QUIET_WAIT_MAX: Duration = Duration::from_secs(30 * 60);

const NAMESPACE: &str = "/api/v1/namespaces/default";
const OBJECT: &str = r#"{"metadata": {"generateName": "a-"}}"#;

#[tokio::test]
async fn alerts_fire_for_real_faults_and_not_before() {
    if !has_prometheus() {
        return;
    }

    let mut cluster = Cluster::start().await;
    let prometheus = Prometheus::start(&cluster, &shortened(&source(RULES))).await;

    busy_cluster_raises_none(&cluster, &prometheus).await;
    // From here on, each request belongs to a fault.
    cluster.clients.shutdown().await;

    overload(&cluster, &prometheus).await;
    slow_and_dead_webhooks_and_full_level(&cluster, &prometheus).await;
    kill_leader_and_freeze_the_others(&mut cluster, &prometheus).await;
    abandon_requests(&cluster, &prometheus).await;
}

fn shortened(rules: &str) -> String {
    let minutes = |found: &Captures<'_>| found[1].parse::<u64>().unwrap();
    let range = |found: &Captures<'_>| format!("[{}s]", minutes(found) * RANGE_SECONDS);
    let waiting = |found: &Captures<'_>| format!("for: {}ms", minutes(found) * WAITING_MILLISECONDS);

    let rules = Regex::new(r"\[(\d+)m\]").unwrap().replace_all(rules, range);
    Regex::new(r"for: (\d+)m").unwrap().replace_all(&rules, waiting).into_owned()
}

/// Labels of the series of an expression. Prometheus may not listen yet.
async fn series(prometheus: &Prometheus, expression: &str) -> Result<Vec<String>, String> {
    let found = prometheus.query(expression).await.map_err(|error| format!("{expression}: {error}"))?;
    Ok(found.iter().map(|series| format!("{:?}", series["metric"])).collect())
}

/// Checks that an alert fires for each of these label matchers.
async fn fire(prometheus: &Prometheus, alerts: &[&str]) -> Result<(), String> {
    for alert in alerts {
        if series(prometheus, &format!(r#"ALERTS{{alertstate="firing", {alert}}}"#)).await?.is_empty() {
            return Err(format!("{alert} does not fire; active: {:#?}", series(prometheus, "ALERTS").await?));
        }
    }
    Ok(())
}

/// A machine that runs other tests can really be slow for a while. So this waits for a time without alerts, which
/// never comes if a rule takes ordinary work for a fault.
async fn busy_cluster_raises_none(cluster: &Cluster, prometheus: &Prometheus) {
    let mut connections = [cluster.connect(0).await, cluster.connect(1).await];
    let work = async |connection: &mut Connection| {
        connection.get("/readyz", &[]).await;
        for _ in 0..3 {
            let created = connection.create(CONFIG_MAPS, CONFIG_MAP).await;
            let path = format!("{CONFIG_MAPS}/{}", created.text_at(&["metadata", "name"]));
            assert_eq!(connection.get(&format!("{CONFIG_MAPS}?limit=10"), &[]).await.status, 200);
            assert_eq!(connection.send(request("DELETE", &path, &[], "")).await.unwrap().status, 200);
            assert_eq!(connection.get(&path, &[]).await.status, 404);
        }
    };

    eventually!(within = QUIET_WAIT_MAX, {
        join_all(connections.iter_mut().map(&work)).await;

        // The rules have had rates for longer than the alerts on them wait.
        let evaluated = "count_over_time(verb:apiserver_request_total:rate5m[1m]) >= 10";
        if series(prometheus, evaluated).await?.is_empty() {
            return Err("the rules have too few results".to_owned());
        }
        let active = series(prometheus, "count_over_time(ALERTS[5s])").await?;
        if active.is_empty() { Ok(()) } else { Err(format!("a healthy cluster has alerts: {active:#?}")) }
    })
    .await;
}

/// One user sends more expensive requests than the processors can serve.
async fn overload(cluster: &Cluster, prometheus: &Prometheus) {
    let mut admin = cluster.connect(0).await;
    add_expensive_policy(&mut admin).await;
    let binding = json!({
        "metadata": {"name": "flood"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "User", "name": "flood"}],
    });
    admin.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", &binding).await;

    let send = async |connection: &mut Connection| {
        let headers = [("content-type", "application/json"), ("impersonate-user", "flood")];
        connection
            .send(request("POST", &format!("{NAMESPACE}/resourcequotas"), &headers, OBJECT))
            .await
            .unwrap();
    };

    let mut flood = vec![admin];
    eventually!({
        let started = Instant::now();
        join_all(flood.iter_mut().map(&send)).await;
        if started.elapsed() < FLOOD_LATENCY && flood.len() < FLOOD_MAX {
            let more = join_all(flood.iter().map(|_| cluster.connect(0))).await;
            flood.extend(more);
        }

        // The speed of the machine decides whether they wait for a processor, or for a seat before that.
        fire(prometheus, &[r#"alertname=~"PintleApiserverSlow|PintleRequestsQueued""#]).await
    })
    .await;
}

/// Denies new ResourceQuotas after 40,000 steps.
async fn add_expensive_policy(admin: &mut Connection) {
    let numbers = format!("{:?}", Vec::from_iter(0..200));
    let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["resourcequotas"]});
    let policy = json!({"metadata": {"name": "expensive"}, "spec": {
        "matchConstraints": {"resourceRules": [rule]},
        "validations": [{"expression": format!("{numbers}.exists(a, {numbers}.exists(b, a + b < 0))")}],
    }});
    let binding = json!({"metadata": {"name": "expensive"}, "spec": {"policyName": "expensive", "validationActions": ["Deny"]}});

    let group = "/apis/admissionregistration.k8s.io/v1";
    admin.create(&format!("{group}/validatingadmissionpolicies"), &policy).await;
    admin.create(&format!("{group}/validatingadmissionpolicybindings"), &binding).await;
}

/// These faults run together, because their alerts name the webhook or the level.
async fn slow_and_dead_webhooks_and_full_level(cluster: &Cluster, prometheus: &Prometheus) {
    let directory = Directory::new();
    let slow = WebhookServer::start_with_tls(Planned::Never, directory.path()).await;
    // It does not listen, and no other test can take its port.
    let dead = TcpSocket::new_v4().unwrap();
    dead.bind(([127, 0, 0, 1], 0).into()).unwrap();

    let mut writer = cluster.connect(1).await;
    let mut blocked = cluster.connect(1).await;
    add_webhook(&mut writer, "serviceaccounts", slow.address(), &directory).await;
    add_webhook(&mut writer, "limitranges", dead.local_addr().unwrap(), &directory).await;

    let alerts = [
        r#"alertname="PintleWebhookSlow", name="serviceaccounts.example.com""#,
        r#"alertname="PintleWebhookFails", name="limitranges.example.com""#,
        r#"alertname="PintleRequestsQueued", priority_level="blocked""#,
        r#"alertname="PintleRequestsRejected", priority_level="blocked""#,
        &format!(r#"alertname="PintleApiserverOverloaded", instance="{}""#, cluster.servers[1]),
    ];
    eventually!({
        let writes = async {
            for resource in ["serviceaccounts", "limitranges"] {
                writer.post(&format!("{NAMESPACE}/{resource}"), OBJECT).await;
            }
        };
        // It waits in the queue for a quarter of its timeout, and then gets 429.
        tokio::join!(writes, blocked.get("/version?timeout=8s", &[("impersonate-user", "blocked")]));
        fire(prometheus, &alerts).await
    })
    .await;
}

async fn kill_leader_and_freeze_the_others(cluster: &mut Cluster, prometheus: &Prometheus) {
    let instances = Vec::from_iter(cluster.storage.iter().map(|url| url.trim_start_matches("http://")));
    let leader = eventually!({
        let leaders = prometheus.query("etcd_server_is_leader == 1").await.unwrap();
        let leader = leaders.first()?.text_at(&["metric", "instance"]);
        instances.iter().position(|instance| *instance == leader)
    })
    .await;
    let [second, third] = [1, 2].map(|offset| (leader + offset) % 3);
    let of_member =
        |alert: &str, member: usize| format!(r#"alertname="{alert}", instance="{}""#, instances[member]);

    cluster.members[leader].kill();
    eventually!(fire(prometheus, &[&of_member("PintleStorageMemberDown", leader)]).await).await;

    cluster.members[second].pause();
    eventually!(fire(prometheus, &[&of_member("PintleStorageNoLeader", third)]).await).await;

    cluster.members[third].pause();
}

/// No client waits for the server's own timeout, so none of them ever gets an error.
async fn abandon_requests(cluster: &Cluster, prometheus: &Prometheus) {
    let errors = r#"alertname="PintleApiserverErrors""#;
    eventually!(series(prometheus, &format!("ALERTS{{{errors}}}")).await.unwrap().is_empty()).await;

    let mut connection = cluster.connect(0).await;
    eventually!({
        // The timeout is the usual outcome. An error of the server must raise the same alert.
        let _outcome = timeout(CLIENT_TIMEOUT, connection.post(CONFIG_MAPS, CONFIG_MAP)).await;
        fire(prometheus, &[errors, r#"alertname="PintleNoStorage""#]).await
    })
    .await;

    eventually!({
        connection.get("/readyz", &[]).await;
        fire(prometheus, &[r#"alertname="PintleApiserverUnhealthy", name="etcd""#]).await
    })
    .await;
}
