//! One API server gets more than its share of the connections, and hands some over. It begins with the oldest, which
//! carry the requests and watches of the workload.

use super::api::{Api, Response};
use super::plane::ControlPlane;
use crate::failure::Failure;
use crate::https;

/// Further connections. With so many, the server hands over several in one round.
const CROWD: usize = 30;

impl ControlPlane {
    /// Keeps further connections to a server open until it has handed over one more.
    pub(super) async fn crowd(&mut self) -> Result<(), Failure> {
        // A server hands over nothing while a peer is unready.
        self.heal().await?;

        let index = self.any_server();
        let metrics = async |api: &Api| api.get("/metrics").await;
        let before = handovers(&self.until_success(index, "report its metrics", metrics).await?);

        let mut crowd = Vec::new();
        for _ in 0..CROWD {
            let connection = https::connection(&self.servers[index].kubeconfig, None).await;
            let client = Api(connection.map_err(Failure::Connection)?);

            // A connection counts from its first authenticated request.
            self.until_success(index, "accept a connection", async |_| client.get("/api").await).await?;
            crowd.push(client);
        }

        self.poll(index, "hand over a connection", metrics, |response| handovers(response) > before).await?;

        // The watches of that connection end within five seconds.
        self.nemesis.sleep(5000..6000).await;
        self.nemesis.expect_progress().await;
        Ok(())
    }
}

/// Number of connections that a server has handed over, from its metrics.
fn handovers(metrics: &Response) -> u64 {
    let mut lines = metrics.body.as_str().unwrap_or_default().lines();
    let count = lines.find_map(|line| line.strip_prefix("pintle_connection_handovers_total "));
    count.and_then(|count| count.parse().ok()).unwrap_or_default()
}
