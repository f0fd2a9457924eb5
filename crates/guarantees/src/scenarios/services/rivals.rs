//! Rivals that ask for the address and the port of a holder, while it gives them up or only seems to.

use super::{Holder, node_port};
use crate::client::{Client, Request};
use crate::scenarios::support::{Collection, race};
use crate::workload::Error;
use rand::Rng;
use serde_json::{Value, json};

/// Runs the races of one round, and leaves their Services.
pub(super) async fn compete(client: &mut Client, services: &Collection, round: usize) -> Result<(), Error> {
    let Some(holder) = Holder::create(client, services, format!("r{round}-holder")).await? else {
        return Ok(());
    };
    let rival = |role: &str, service| services.create(&format!("r{round}-{role}"), service);

    let mut requests = vec![any_write(client, &holder)];
    if client.random.random() {
        requests.push(rival("early", holder.twin()));
    }
    race(client, requests).await;

    let third = match client.random.random_range(0..4) {
        0 => rival("any", node_port(&Value::Null, &Value::Null)),
        1 => take_back(&holder),
        _ => rival("both", holder.twin()),
    };
    let address = rival("address", json!({"spec": {"clusterIP": holder.address, "ports": [{"port": 80}]}}));
    let port = rival("port", node_port(&Value::Null, &holder.port));
    race(client, vec![address, port, third]).await;
    Ok(())
}

fn any_write(client: &mut Client, holder: &Holder<'_>) -> Request {
    match client.random.random_range(0..10) {
        0..3 => holder.delete(Value::Null),
        3 => holder.make_external_name(),
        4 => holder.make_cluster_ip(),
        // These must release nothing.
        5 => holder.delete(json!({"dryRun": ["All"]})),
        6 => holder.delete(json!({"preconditions": {"uid": "another"}})),
        7 => holder.make_external_name().with_parameter("dryRun", "All"),
        8 => holder.patch(json!({"spec": {"type": "ExternalName", "externalName": "not valid"}})),
        _ => holder.services.create(&holder.name, holder.twin()),
    }
}

/// An update by which the holder asks for what it had at first.
fn take_back(holder: &Holder<'_>) -> Request {
    let mut patch = holder.twin();
    patch["spec"]["externalName"] = Value::Null;

    holder.patch(patch)
}
