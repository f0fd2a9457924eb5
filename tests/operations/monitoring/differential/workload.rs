//! The requests, and what their client makes of them. A request is given up only once the server shows that it
//! has got that far, so that the counts don't depend on the speed of the machine.

use super::increase::Increase;
use super::setup::{SUMS, Setup, TEMPLATES, template};
use futures_util::future::join_all;
use pintle_testkit::eventually;
use pintle_tests::{Implementation, Reply};
use serde_json::json;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time after which the slow webhook is skipped.
pub(super) const SLOW_WEBHOOK_SECONDS: u32 = 2;
/// Longer than the objective of Kubernetes for a request.
const CLIENT_TIMEOUT: Duration = Duration::from_millis(1100);
/// Time limit for a metric to show something.
const METRIC_TIMEOUT: Duration = Duration::from_secs(90);

/// Number of creates that reach storage while it is frozen or gone.
const FAILED_WRITES: u32 = 7;

const EXECUTING: &str = "ExecutingRequests";
const IN_QUEUE: &str = "WaitingRequests";

pub(super) struct Observed {
    pub(super) tally: Tally,
    pub(super) increase: Increase,
}

/// Requests for PodTemplates, as their client has counted them.
#[derive(Debug, Default)]
pub(super) struct Tally {
    /// Those with 5xx, and those that it gave up after they had left the queue.
    pub(super) failed: u32,
    /// Those with 429, and those that it gave up in the queue.
    pub(super) rejected: u32,
    /// Those that waited for storage for more than a second.
    pub(super) waited_for_storage: u32,
}

struct Client {
    setup: Setup,
    tally: Tally,
}

pub(super) async fn run(implementation: Implementation) -> Observed {
    let setup = Setup::start(implementation, SLOW_WEBHOOK_SECONDS).await;
    let before = setup.scrape().await;
    let mut client = Client { setup, tally: Tally::default() };

    client.ordinary_requests().await;
    client.failing_webhooks().await;
    client.overload().await;
    client.setup.storage.pause();
    client.frozen_storage().await;
    client.killed_storage().await;
    client.full_priority_levels().await;

    // A server counts a request some time after its client has gone, and its write to storage even later.
    let Client { setup, tally } = client;
    let increase = eventually!(within = METRIC_TIMEOUT, {
        let increase = Increase::between(&before, setup.scrape().await);
        let count = |name: &str, labels: &[(&str, &str)]| increase.scrape.sum(name, labels);

        let errors = increase.scrape.of_metric("apiserver_request_total").filter(|total| {
            total.label("resource") == "podtemplates" && total.label("code").starts_with('5')
        });
        let failed: f64 = errors.map(|total| total.value).sum();
        let writes =
            count("etcd_request_errors_total", &[("resource", "podtemplates"), ("operation", "create")]);
        if failed < f64::from(tally.failed) || writes < f64::from(FAILED_WRITES) {
            return Err(format!(
                "{implementation:?} counts {failed} failures, {writes} in storage: {tally:?}"
            ));
        }
        Ok(increase)
    })
    .await;
    Observed { tally, increase }
}

impl Client {
    async fn ordinary_requests(&mut self) {
        let object = format!("{TEMPLATES}/a");
        for (user, method, path, body, code) in [
            ("load", "POST", TEMPLATES, template("a", "none"), 201),
            ("load", "POST", TEMPLATES, template("a", "none"), 409),
            ("load", "POST", TEMPLATES, template("-", "none"), 422),
            ("load", "GET", &object, String::new(), 200),
            ("load", "GET", &format!("{TEMPLATES}/b"), String::new(), 404),
            ("load", "GET", TEMPLATES, String::new(), 200),
            ("load", "GET", &format!("{TEMPLATES}?watch=1&timeoutSeconds=1"), String::new(), 200),
            ("load", "PUT", &object, template("a", "other"), 200),
            ("load", "PATCH", &object, template("a", "none"), 200),
            ("load", "DELETE", &object, String::new(), 200),
            ("stranger", "GET", TEMPLATES, String::new(), 403),
            ("unknown", "GET", TEMPLATES, String::new(), 401),
        ] {
            let reply = self.send(user, method, path, body).await;
            assert_eq!(reply.status, code, "{method} {path}: {}", reply.text());
        }
    }

    async fn failing_webhooks(&mut self) {
        let mut call = self.start("load", "POST", TEMPLATES, template("hanging", "hanging")).await;
        eventually!(!self.setup.hanging.received().is_empty()).await;
        call.shutdown().await;
        self.tally.failed += 1;

        for (webhook, code) in [("slow", 201), ("dead", 500), ("denying", 400)] {
            let reply = self.send("load", "POST", TEMPLATES, template(webhook, webhook)).await;
            assert_eq!(reply.status, code, "{webhook}: {}", reply.text());
        }
    }

    async fn overload(&self) {
        let mut writes = Vec::new();
        for number in 0..30 {
            let sum = json!({
                "apiVersion": "example.com/v1", "kind": "Sum", "metadata": {"name": format!("s{number}")},
                "numbers": (0..150).collect::<Vec<u32>>(),
            });
            writes.push(self.setup.send("load", "POST", SUMS, sum.to_string()).await);
        }

        for reply in join_all(writes).await {
            assert_eq!(reply.status, 201, "{}", reply.text());
        }
    }

    async fn frozen_storage(&mut self) {
        self.until(EXECUTING, "load", 0).await;
        let requests = [
            self.start("load", "POST", TEMPLATES, template("frozen-1", "none")).await,
            self.start("load", "POST", TEMPLATES, template("frozen-2", "none")).await,
            self.start("load", "GET", TEMPLATES, String::new()).await,
        ];
        self.until(EXECUTING, "load", 3).await;
        self.give_up(requests).await;

        let path = format!("{TEMPLATES}?timeout=3s");
        let reply = self.send("load", "POST", &path, template("frozen-3", "none")).await;
        assert_eq!(reply.status, 504, "{}", reply.text());
        self.tally.waited_for_storage += 1;
    }

    /// A write that waits for the killed storage keeps the only seat of its level.
    async fn full_priority_levels(&mut self) {
        let seated = self.start("rejected", "POST", TEMPLATES, template("seated-1", "none")).await;
        self.until(EXECUTING, "rejected", 1).await;
        for _ in 0..3 {
            let reply = self.send("rejected", "POST", TEMPLATES, template("rejected", "none")).await;
            assert_eq!(reply.status, 429, "{}", reply.text());
        }
        self.give_up([seated]).await;

        let seated = self.start("queued", "POST", TEMPLATES, template("seated-2", "none")).await;
        self.until(EXECUTING, "queued", 1).await;
        let patient = self.start("queued", "POST", TEMPLATES, template("patient", "none")).await;
        let mut impatient = self.start("queued", "POST", TEMPLATES, template("impatient", "none")).await;
        self.until(IN_QUEUE, "queued", 2).await;
        impatient.shutdown().await;
        self.tally.rejected += 1;
        self.until(IN_QUEUE, "queued", 1).await;

        self.give_up([seated]).await;
        self.until(IN_QUEUE, "queued", 0).await;
        self.give_up([patient]).await;
    }

    async fn killed_storage(&mut self) {
        self.setup.storage.kill();
        let reply =
            self.send("load", "POST", &format!("{TEMPLATES}?timeout=3s"), template("killed", "none")).await;
        assert!(reply.status >= 500, "{}", reply.text());
    }

    async fn send(&mut self, user: &str, method: &str, path: &str, body: String) -> Reply {
        let reply = self.setup.send(user, method, path, body).await.await;
        self.tally.failed += u32::from(reply.status >= 500);
        self.tally.rejected += u32::from(reply.status == 429);
        reply
    }

    /// Sends a request in the background.
    async fn start(&self, user: &str, method: &str, path: &str, body: String) -> JoinSet<Reply> {
        let mut request = JoinSet::new();
        request.spawn(self.setup.send(user, method, path, body).await);
        request
    }

    /// Gives up requests that wait for storage.
    async fn give_up<const N: usize>(&mut self, requests: [JoinSet<Reply>; N]) {
        sleep(CLIENT_TIMEOUT).await;
        for mut request in requests {
            request.shutdown().await;
            self.tally.failed += 1;
            self.tally.waited_for_storage += 1;
        }
    }

    /// Waits until a column of a priority level has this value. It is not read from the metrics, because a scrape
    /// of kube-apiserver takes long without storage.
    async fn until(&self, column: &str, level: &str, expected: u32) {
        eventually!(within = METRIC_TIMEOUT, {
            let dump = self.setup.read("/debug/api_priority_and_fairness/dump_priority_levels").await;
            let rows: Vec<Vec<&str>> =
                dump.lines().map(|line| line.split(',').map(str::trim).collect()).collect();
            let index = rows[0].iter().position(|name| *name == column).unwrap();
            let row = rows.iter().find(|row| row[0] == level).unwrap();
            if row[index] == expected.to_string() {
                Ok(())
            } else {
                Err(format!("{column} of {level} in {dump}"))
            }
        })
        .await;
    }
}
