//! Services that compete for a cluster IP and a node port, and trials of whether both are released.
//!
//! Each begins with a Service, the holder, for which the server chooses the address and the port. No request
//! asks for others, so none takes what another tenant has reserved. No Service selects a Pod.

mod checks;
mod rivals;
mod trials;

use super::support::{Collection, Rounds};
use crate::client::{Client, Request};
use crate::history::Recording;
use crate::violation::{Evidence, Violation};
use crate::workload::Error;
use serde_json::{Value, json};
use trials::{Release, Trials};

const REQUESTS_PER_ROUND: usize = 12;

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    let namespace = client.create_namespace("services").await?;
    let services = Collection::core(&namespace, "services");
    let mut trials = Trials::set_up(&mut client, services.clone()).await?;

    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, Release::ALL.len());
    while let Some(round) = rounds.next(&mut client).await {
        rivals::compete(&mut client, &services, round).await?;
        // Its list shows the check who has won.
        services.sweep(&mut client).await?;

        trials.run(&mut client, Release::ALL[round % Release::ALL.len()]).await?;
    }
    Ok(())
}

pub(super) fn check(recording: &Recording) -> Vec<Violation> {
    checks::examine(recording).violations
}

pub(super) fn evidence(recording: &Recording) -> Vec<Evidence> {
    checks::examine(recording).evidence
}

/// A Service, with the address and the port that the server has given it.
struct Holder<'a> {
    services: &'a Collection,
    name: String,
    address: Value,
    port: Value,
}

impl<'a> Holder<'a> {
    /// Creates it. Returns `None` if a fault has prevented that.
    async fn create(
        client: &mut Client,
        services: &'a Collection,
        name: String,
    ) -> Result<Option<Holder<'a>>, Error> {
        let mut call = client.send(services.create(&name, node_port(&Value::Null, &Value::Null))).await;
        if matches!(call.code(), Some(400 | 422)) {
            return Err(Error::rejected(&call));
        }
        if call.is_unknown() {
            // A server that takes the create for failed may have released what the Service has.
            call = client.send(services.get(&name)).await;
        }

        let service = call.response();
        let address = service["spec"]["clusterIP"].clone();
        let port = service["spec"]["ports"][0]["nodePort"].clone();
        let exists = call.is_acknowledged() && address.is_string() && port.is_u64();
        Ok(exists.then_some(Holder { services, name, address, port }))
    }

    /// A Service that asks for the same address and port.
    fn twin(&self) -> Value {
        node_port(&self.address, &self.port)
    }

    fn delete(&self, options: Value) -> Request {
        Request::delete(self.services.path_of(&self.name), options)
    }

    fn patch(&self, patch: Value) -> Request {
        Request::merge_patch(self.services.path_of(&self.name), patch)
    }

    /// A change of the type that gives up the address and the port.
    fn make_external_name(&self) -> Request {
        self.patch(json!({"spec": {"type": "ExternalName", "externalName": "chaos.invalid"}}))
    }

    /// A change of the type that gives up the port.
    fn make_cluster_ip(&self) -> Request {
        self.patch(json!({"spec": {"type": "ClusterIP"}}))
    }
}

/// A Service of the type NodePort. The server chooses what is `Null`.
fn node_port(address: &Value, port: &Value) -> Value {
    let ports = json!([{"name": "first", "port": 80, "nodePort": port}]);

    json!({"spec": {"type": "NodePort", "clusterIP": address, "ports": ports}})
}
