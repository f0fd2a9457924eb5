//! Kubelets whose heartbeats the API servers hold. That takes many connections, and the workload has one to each server.
//!
//! A kubelet is the only writer of its Lease, and numbers its renewals. So a read must return the last renewal that was
//! acknowledged or read, or a later one with an unknown outcome.

use super::api::Api;
use super::report::Findings;
use super::servers::ApiServer;
use crate::failure::Failure;
use crate::https;
use pintle_guarantees::{Evidence, Guarantee};
use serde_json::json;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// A server holds heartbeats from ten a second, unless a connection sends more than one a second.
const KUBELETS_PER_SERVER: u32 = 24;
const PAUSE: Duration = Duration::from_secs(1);

/// The kubelets of a round. Each runs until it finds a violation.
pub(super) struct Heartbeats {
    kubelets: JoinSet<String>,
    /// The counter of each server at the start of the round.
    held_before: Vec<usize>,
}

impl Heartbeats {
    pub(super) async fn start(servers: &[ApiServer], round: u64) -> Result<Heartbeats, Failure> {
        let mut kubelets = JoinSet::new();
        let mut held_before = Vec::new();
        for (index, server) in servers.iter().enumerate() {
            held_before.push(count_held(server).await);
            for number in 0..KUBELETS_PER_SERVER {
                let writer =
                    https::connection(&server.kubeconfig, None).await.map_err(Failure::Connection)?;
                let reader = servers[(index + 1) % servers.len()].api.clone();
                kubelets.spawn(async move {
                    sleep(PAUSE * number / KUBELETS_PER_SERVER).await;
                    renew(&format!("node-{round}-{index}-{number}"), &Api(writer), &reader).await
                });
            }
        }
        Ok(Heartbeats { kubelets, held_before })
    }

    /// Adds the violations, and the held heartbeats. Those before the restart of a server are not counted.
    pub(super) async fn finish(mut self, servers: &[ApiServer], findings: &mut Findings) {
        for (server, before) in servers.iter().zip(self.held_before) {
            let count = count_held(server).await.saturating_sub(before);
            findings.add_evidence(&Evidence {
                guarantee: Guarantee::LinearizableWrites,
                count,
                unit: "held heartbeats",
            });
        }
        while let Some(ended) = self.kubelets.try_join_next() {
            findings.violations.push(ended.unwrap_or_else(|panic| panic.to_string()));
        }
    }
}

async fn renew(name: &str, writer: &Api, reader: &Api) -> String {
    let path = format!("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{name}");
    // The last certain renewal, and then those with an unknown outcome. 0 stands for a missing Lease.
    let mut possible = vec![0];
    let mut renewal = 0;

    loop {
        let read = reader.get(&path).await;
        if !read.is_success() && !read.is_not_found() {
            sleep(PAUSE).await;
            continue;
        }

        let stored = read.body["spec"]["leaseTransitions"].as_u64().unwrap_or(0);
        if !possible.contains(&stored) {
            return format!("the Lease {name} has renewal {stored}, but must have one of {possible:?}");
        }
        // The other renewals have an older resourceVersion as their precondition.
        if stored != possible[0] {
            possible = vec![stored];
        }

        sleep(PAUSE).await;
        renewal += 1;
        let metadata = json!({"name": name, "resourceVersion": read.body["metadata"]["resourceVersion"]});
        let lease = json!({"metadata": metadata, "spec": {"leaseTransitions": renewal}});
        match writer.update(&path, &lease).await.code {
            Some(200..300) => possible = vec![renewal],
            Some(400..500) => {}
            _ => possible.push(renewal),
        }
    }
}

/// 0 if the server does not respond.
async fn count_held(server: &ApiServer) -> usize {
    let metrics = server.api.get("/metrics").await.body;
    let scrape = metrics.as_str().unwrap_or_default().parse::<pintle_telemetry::Scrape>();
    scrape.map_or(0, |scrape| scrape.sum("pintle_held_node_heartbeats_total", &[]) as usize)
}
