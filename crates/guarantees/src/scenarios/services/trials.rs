//! Trials of whether a request releases an address and a port before its response: a probe then asks for
//! both.
//!
//! A single leak proves nothing. A release is a write of its own, and the response does not tell if it has
//! failed. Another tenant may also have taken what was free. So a trial is repeated as long as it leaks, each
//! time with new values.

use super::{Holder, node_port};
use crate::client::{Client, Request};
use crate::history::Call;
use crate::scenarios::support::Collection;
use crate::workload::Error;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Leaks in a row, without a failed request between them, that are a violation.
pub(super) const LEAKS_IN_A_ROW: usize = 6;

/// Part of the name of a probe. [`Release::name`] follows it.
pub(super) const PROBE: &str = "-probe-after-";

/// The request that must leave the address and the port free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Release {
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
    pub(super) const ALL: [Release; 8] = [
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

pub(super) struct Trials {
    services: Collection,
    /// The Services of a namespace whose quota allows no node port.
    limited: Collection,
    begun: usize,
    /// Releases that are left out for now, so that they don't use up the cluster's addresses.
    leaking: BTreeSet<Release>,
}

impl Trials {
    pub(super) async fn set_up(client: &mut Client, services: Collection) -> Result<Trials, Error> {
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
    pub(super) async fn run(&mut self, client: &mut Client, release: Release) -> Result<(), Error> {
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
pub(super) fn is_already_allocated(call: &Call) -> bool {
    call.code() == Some(422)
        && call.response()["message"].as_str().is_some_and(|message| message.contains("is already allocated"))
}
