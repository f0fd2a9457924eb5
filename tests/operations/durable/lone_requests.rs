//! What a request costs that arrives alone, in messages and wake-ups. These decide its CPU time, and unlike that time they
//! hardly depend on the machine.

use super::config_map;
use super::elections::leader;
use crate::support::CONFIG_MAPS;
use pintle_launcher::WakeUps;
use pintle_skip::skip;
use pintle_testkit::eventually;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Directory, Protocol};
use std::process::Command;
use std::time::Duration;
use tokio::time::sleep;

/// Number of requests that are counted together. They must fit between two probes of a quiet member, also on a busy machine.
const REQUESTS: u64 = 2;
/// Time in which all servers fall asleep after a request.
const PAUSE: Duration = Duration::from_millis(15);

/// The most that one request may cost.
struct Limit {
    method: &'static str,
    /// Whether the API server knows only the leader. On a busy machine, its watches could otherwise begin on a follower.
    is_on_leader: bool,
    /// Messages to, from and between the members.
    messages: u64,
    /// Wake-ups of the API server's threads.
    wake_ups: u64,
}

const LIMITS: [Limit; 2] = [
    // The call, two appends, two acknowledgements, two commit notices, and the reply together with its event.
    Limit { method: "PATCH", is_on_leader: true, messages: 8, wake_ups: 14 },
    // The call and its reply, and the follower's request for the read index with its response.
    Limit { method: "GET", is_on_leader: false, messages: 4, wake_ups: 8 },
];

#[tokio::test]
async fn lone_requests_need_few_messages_and_wake_ups() {
    if Command::new("ss").arg("--version").output().is_err() {
        return skip("ss is not installed (Debian: apt-get install iproute2)");
    }

    let directory = Directory::new();
    let plan = Plan::new(3, "lone");
    // Most of the counted requests then fall between two heartbeats.
    let flags = [
        "--initial-cluster",
        &plan.initial_cluster(),
        "--heartbeat-interval=1000",
        "--election-timeout=5000",
    ];
    let _members =
        [0, 1, 2].map(|index| plan.start_with(index, &directory.path().join(Plan::name(index)), &flags));
    plan.healthy().await;

    for limit in LIMITS {
        let on_leader = format!("--etcd-servers={}", plan.clients[leader(&plan).await]);
        let endpoints = if limit.is_on_leader { on_leader } else { plan.etcd_servers() };
        let server = Apiserver::ready_with_env(&[&endpoints], &[("TOKIO_WORKER_THREADS", "2")]).await;

        let name = limit.method.to_lowercase();
        server.create(CONFIG_MAPS, &config_map(&name)).await;
        let mut client = server.connect(Protocol::H2).await;
        let path = format!("{CONFIG_MAPS}/{name}");
        let mut changes = 0;

        // Background work adds to the counts, so the requests are repeated until none falls among them.
        eventually!({
            let messages_before = messages(&plan);
            let wake_ups = WakeUps::start(&[server.pid()]).unwrap();
            for _ in 0..REQUESTS {
                changes += 1;
                let patch = format!(r#"{{"data":{{"change":"{changes}"}}}}"#);
                let body = if limit.method == "PATCH" { patch.as_str() } else { "" };
                assert_eq!(client.send_as_admin(limit.method, &path, body).await.status, 200);
                sleep(PAUSE).await;
            }

            let wake_ups = wake_ups.count().unwrap();
            let messages = messages(&plan).saturating_sub(messages_before);
            let is_within = |count, limit| (REQUESTS..=REQUESTS * limit).contains(&count);
            if is_within(messages, limit.messages) && is_within(wake_ups, limit.wake_ups) {
                return Ok(());
            }
            Err(format!("{REQUESTS} times {} took {messages} messages and {wake_ups} wake-ups", limit.method))
        })
        .await;
    }
}

/// The TCP segments with data that both ends of all connections to the members have sent.
fn messages(plan: &Plan) -> u64 {
    let ports = plan.clients.iter().chain(&plan.peers).map(|url| url.rsplit_once(':').unwrap().1);
    let filters: Vec<String> = ports.map(|port| format!("sport = :{port} or dport = :{port}")).collect();
    let output =
        Command::new("ss").args(["--tcp", "--info", "--numeric", &filters.join(" or ")]).output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let sockets = String::from_utf8(output.stdout).unwrap();
    let counts = sockets.split_whitespace().filter_map(|word| word.strip_prefix("data_segs_out:"));
    counts.map(|count| count.parse::<u64>().unwrap()).sum()
}
