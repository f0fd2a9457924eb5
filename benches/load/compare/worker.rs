//! One client of a row, which sends one request after the other.

use super::rows::Operation;
use crate::client::Client;
use crate::encoding::Encoding::{Json, Protobuf};
use crate::encoding::apply;
use crate::failure::Failure;
use crate::manifests::status::{self, Container};
use crate::measure::Meter;
use crate::pace::Pace;
use crate::{manifests, objects};
use pintle_meta::{Object, Value};
use pintle_soak::Call;
use std::ops::Range;
use tokio::time::Instant;

pub(super) struct Worker {
    pub(super) client: Client,
    pub(super) operation: Operation,
    pub(super) namespace: String,
    /// Name of the object that this client changes, or prefix of those that it creates.
    pub(super) name: String,
    /// Numbers of the Pods that this client gets in turn; not empty.
    pub(super) pod_numbers: Range<usize>,
    /// Number of requests so far.
    pub(super) turn: usize,
    /// The Pod or Lease that this client changes, as the server has returned it.
    pub(super) object: Value,
}

impl Worker {
    /// Creates the object that the requests change. An apply creates its own.
    pub(super) async fn prepare(&mut self) -> Result<(), Failure> {
        let create = match self.operation {
            Operation::PatchStatus => Json.create(self.pods(), &manifests::pod(&self.name))?,
            Operation::RenewLease => {
                let lease = objects::lease(&self.namespace, &self.name, 0, "");
                Protobuf.create(self.leases(), &lease)?
            }
            _ => return Ok(()),
        };

        self.object = self.client.fetch(&create).await?;
        Ok(())
    }

    /// `due` returns the time of the request with a number, or `None` to send it at once.
    pub(super) async fn send(
        &mut self,
        requests: usize,
        due: impl Fn(usize) -> Option<Instant>,
        meter: &Meter,
    ) -> Result<(), Failure> {
        let mut pace = Pace::default();
        for number in 0..requests {
            self.turn += 1;
            let call = self.next_call()?;

            let start = match due(number) {
                Some(due) => pace.wait(due).await,
                None => Instant::now(),
            };
            match self.operation {
                Operation::RenewLease => self.object = self.client.fetch(&call).await?,
                Operation::List(_, listing) | Operation::ListByLabel(listing) => {
                    listing.read(&mut self.client, call).await?
                }
                _ => self.client.discard(&call).await?,
            }
            meter.took(start.elapsed(), 0);
        }
        Ok(())
    }

    fn next_call(&self) -> Result<Call, Failure> {
        let Worker { name, turn, .. } = self;
        let new_name = format!("{name}-{turn}");
        let widgets = || self.collection("/apis/load.example.com/v1", "widgets");

        match self.operation {
            Operation::CreateConfigMapOrSecret if rand::random::<bool>() => {
                Json.create(self.collection("/api/v1", "secrets"), &manifests::secret(&new_name))
            }
            Operation::CreateConfigMap | Operation::CreateConfigMapOrSecret => {
                Json.create(self.collection("/api/v1", "configmaps"), &manifests::config_map(&new_name))
            }
            Operation::CreatePod(encoding) => encoding.create(self.pods(), &manifests::pod(&new_name)),
            Operation::PatchStatus => {
                let container = if turn % 2 == 0 { Container::Waiting } else { Container::Ready };
                let patch = status::pod(self.object.uid(), container, *turn, None);
                Ok(Protobuf.patch(format!("{}/{name}/status", self.pods()), patch))
            }
            Operation::RenewLease => {
                let lease = manifests::renewed(self.object.clone(), *turn);
                Protobuf.update(format!("{}/{name}", self.leases()), &lease)
            }
            Operation::ApplyDeployment => {
                let deployments = self.collection("/apis/apps/v1", "deployments");
                Ok(apply(&format!("{deployments}/{name}"), &manifests::deployment(name, *turn)))
            }
            Operation::CreateCustom => Json.create(widgets(), &manifests::widget(&new_name, 3)),
            Operation::ApplyCustom => {
                Ok(apply(&format!("{}/{name}", widgets()), &manifests::widget(name, *turn)))
            }
            Operation::GetPod => {
                let name = pod_name(self.pod_numbers.start + turn % self.pod_numbers.len());
                Ok(Json.get(format!("{}/{name}", self.pods())))
            }
            Operation::List(encoding, _) => Ok(encoding.get(self.pods())),
            Operation::ListByLabel(_) => Ok(Json.get(format!("{}?labelSelector=app%3Dnone", self.pods()))),
        }
    }

    fn pods(&self) -> String {
        self.collection("/api/v1", "pods")
    }

    fn leases(&self) -> String {
        self.collection("/apis/coordination.k8s.io/v1", "leases")
    }

    fn collection(&self, prefix: &str, resource: &str) -> String {
        format!("{prefix}/namespaces/{}/{resource}", self.namespace)
    }
}

pub(super) fn pod_name(number: usize) -> String {
    format!("web-{number}")
}
