//! Services that compete for a cluster IP and a node port, and trials of whether both are released.
//!
//! Each begins with a Service, the holder, for which the server chooses the address and the port. No request
//! asks for others, so none takes what another tenant has reserved. No Service selects a Pod.

pub(super) mod checks;

use super::collection::Collection;
use super::rounds::{Rounds, race};
use crate::client::{Client, Request};
use crate::error::Error;
use crate::history::Call;
use rand::Rng;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const REQUESTS_PER_ROUND: usize = 12;

pub(super) async fn run(mut client: Client) -> Result<(), Error> {
    let namespace = client.create_namespace("services").await?;
    let services = Collection::core(&namespace, "services");
    let mut trials = Trials::set_up(&mut client, services.clone()).await?;

    let mut rounds = Rounds::new(REQUESTS_PER_ROUND, Release::ALL.len());
    while let Some(round) = rounds.next(&mut client).await {
        compete(&mut client, &services, round).await?;
        // Its list shows the check who has won.
        services.sweep(&mut client).await?;

        trials.run(&mut client, Release::ALL[round % Release::ALL.len()]).await?;
    }
    Ok(())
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

/// Runs the races of one round, and leaves their Services. Rivals ask for the address and the port of a holder, while
/// it gives them up or only seems to.
async fn compete(client: &mut Client, services: &Collection, round: usize) -> Result<(), Error> {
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

/// Leaks in a row, without a failed request between them, that are a violation.
const LEAKS_IN_A_ROW: usize = 6;

/// Part of the name of a probe. [`Release::name`] follows it.
const PROBE: &str = "-probe-after-";

/// The request that must leave the address and the port free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Release {
    ExceededQuota,
    Delete,
    DuplicateName,
    ExternalName,
    InvalidField,
    ClusterIp,
    InvalidPort,
    DryRun,
}

impl Release {
    const ALL: [Release; 8] = [
        Release::ExceededQuota,
        Release::Delete,
        Release::DuplicateName,
        Release::ExternalName,
        Release::InvalidField,
        Release::ClusterIp,
        Release::InvalidPort,
        Release::DryRun,
    ];

    fn name(self) -> &'static str {
        match self {
            Release::ExceededQuota => "create-beyond-quota",
            Release::Delete => "delete",
            Release::DuplicateName => "create-with-taken-name",
            Release::ExternalName => "change-to-externalname",
            Release::InvalidField => "create-with-invalid-field",
            Release::ClusterIp => "change-to-clusterip",
            Release::InvalidPort => "create-with-invalid-port",
            Release::DryRun => "dry-run",
        }
    }
}

/// A request of a trial, and the status code without which the trial ends.
struct Step(Request, u16);

/// Trials of whether a request releases an address and a port before its response: a probe then asks for
/// both.
///
/// A single leak proves nothing. A release is a write of its own, and the response does not tell if it has
/// failed. Another tenant may also have taken what was free. So a trial is repeated as long as it leaks, each
/// time with new values.
struct Trials {
    services: Collection,
    /// The Services of a namespace whose quota allows no node port.
    limited: Collection,
    begun: usize,
    /// Releases that are left out for now, so that they don't use up the cluster's addresses.
    leaking: BTreeSet<Release>,
}

impl Trials {
    async fn set_up(client: &mut Client, services: Collection) -> Result<Trials, Error> {
        let namespace = client.create_namespace("services-limited").await?;
        let quotas = Collection::core(&namespace, "resourcequotas");
        let none = json!({"services.nodeports": "0"});
        quotas.ensure(client, "limits", json!({"spec": {"hard": none}})).await?;

        // So the scenario needs no quota controller.
        let status = json!({"status": {"hard": none, "used": none}});
        client.require(Request::merge_patch(quotas.path_of("limits/status"), status), &[]).await?;

        let limited = Collection::core(&namespace, "services");
        Ok(Trials { services, limited, begun: 0, leaking: BTreeSet::new() })
    }

    /// Repeats a trial until it does not leak, or has leaked often enough.
    async fn run(&mut self, client: &mut Client, release: Release) -> Result<(), Error> {
        // A failed request may have hidden the leaks from the check, so the final round tries again.
        if self.leaking.contains(&release) && !client.is_stopping() {
            return Ok(());
        }

        for _ in 0..LEAKS_IN_A_ROW {
            let has_leaked = self.try_once(client, release).await?;

            self.services.sweep(client).await?;
            if release == Release::ExceededQuota {
                // A server may not know the quota yet.
                self.limited.sweep(client).await?;
            }
            if !has_leaked {
                return Ok(());
            }
        }

        self.leaking.insert(release);
        Ok(())
    }

    /// Returns whether the probe was rejected.
    async fn try_once(&mut self, client: &mut Client, release: Release) -> Result<bool, Error> {
        self.begun += 1;
        let trial = format!("t{}", self.begun);
        let Some(holder) = Holder::create(client, &self.services, format!("{trial}-holder")).await? else {
            return Ok(false);
        };

        for Step(request, code) in self.steps(&holder, release) {
            if client.send(request).await.code() != Some(code) {
                return Ok(false);
            }
        }

        let wanted = match release {
            Release::ClusterIp => node_port(&Value::Null, &holder.port),
            _ => holder.twin(),
        };
        let probe = self.services.create(&format!("{trial}{PROBE}{}", release.name()), wanted);
        Ok(is_already_allocated(&client.send(probe).await))
    }

    fn steps(&self, holder: &Holder<'_>, release: Release) -> Vec<Step> {
        let delete = Step(holder.delete(Value::Null), 200);
        let create = |service| self.services.create(&holder.name, service);
        let mut twin = holder.twin();

        match release {
            Release::Delete => vec![delete],
            Release::ExternalName => vec![Step(holder.make_external_name(), 200)],
            Release::ClusterIp => vec![Step(holder.make_cluster_ip(), 200)],
            Release::DuplicateName => vec![Step(holder.make_external_name(), 200), Step(create(twin), 409)],
            Release::ExceededQuota => vec![delete, Step(self.limited.create(&holder.name, twin), 403)],
            Release::DryRun => vec![delete, Step(create(twin).with_parameter("dryRun", "All"), 201)],
            Release::InvalidField => {
                twin["spec"]["sessionAffinity"] = "NotValid".into();
                vec![delete, Step(create(twin), 422)]
            }
            Release::InvalidPort => {
                let invalid = json!({"name": "second", "port": 81, "nodePort": 70_000});
                twin["spec"]["ports"] = json!([twin["spec"]["ports"][0], invalid]);
                vec![delete, Step(create(twin), 422)]
            }
        }
    }
}

/// Whether a write was rejected because its address or port is taken.
fn is_already_allocated(call: &Call) -> bool {
    call.code() == Some(422)
        && call.response()["message"].as_str().is_some_and(|message| message.contains("is already allocated"))
}
