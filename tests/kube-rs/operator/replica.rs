//! Replica of the operator. It only reconciles while it holds a Lease, as replicas of client-go's leader
//! election do.

use super::mirror::{self, Journal};
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const LEASE: &str = "mirror-operator";
/// Time after which others can take a lease that was not renewed.
const LEASE_DURATION: Duration = Duration::from_secs(4);
/// Time after which the leader stops if it cannot renew the lease.
const RENEW_DEADLINE: Duration = Duration::from_secs(2);
/// Interval between two attempts to get or renew the lease.
const RETRY_PERIOD: Duration = Duration::from_millis(500);

/// Running replica. It stops on drop, without releasing the lease.
pub(super) struct Replica {
    name: &'static str,
    _work: JoinSet<()>,
}

impl Replica {
    pub(super) fn start(name: &'static str, client: Client, journal: Arc<Journal>) -> Replica {
        let mut work = JoinSet::new();
        work.spawn(async move {
            let mut election = Election { leases: leases(&client), name, seen: (None, Instant::now()) };
            loop {
                while !matches!(election.attempt().await, Some(true)) {
                    sleep(RETRY_PERIOD).await;
                }
                tokio::select! {
                    () = mirror::run(client.clone(), Arc::clone(&journal)) => {}
                    () = election.until_lost() => {}
                }
            }
        });
        Replica { name, _work: work }
    }

    pub(super) fn name(&self) -> &'static str {
        self.name
    }
}

/// Name of the replica that holds the lease.
pub(super) async fn holder(client: &Client) -> String {
    let lease = leases(client).get(LEASE).await.unwrap();
    lease.spec.and_then(|spec| spec.holder_identity).unwrap()
}

fn leases(client: &Client) -> Api<Lease> {
    Api::namespaced(client.clone(), "default")
}

struct Election {
    leases: Api<Lease>,
    name: &'static str,
    /// Last seen version of the lease, and since when it has been the same. No clock of another replica
    /// counts.
    seen: (Option<String>, Instant),
}

impl Election {
    /// Returns when the lease was taken by another replica, or could not be renewed in time.
    async fn until_lost(&mut self) {
        let mut renewed = Instant::now();
        while renewed.elapsed() < RENEW_DEADLINE {
            sleep(RETRY_PERIOD).await;
            match self.attempt().await {
                Some(true) => renewed = Instant::now(),
                Some(false) => return,
                None => {}
            }
        }
    }

    /// Gets or renews the lease. Returns whether this replica holds it, and `None` if that is unknown.
    async fn attempt(&mut self) -> Option<bool> {
        match timeout(RETRY_PERIOD * 2, self.try_to_hold()).await.ok()? {
            Ok(holds) => Some(holds),
            Err(kube::Error::Api(status)) if status.is_conflict() || status.is_already_exists() => {
                Some(false)
            }
            Err(_) => None,
        }
    }

    async fn try_to_hold(&mut self) -> kube::Result<bool> {
        let params = PostParams::default();
        let Some(mut lease) = self.leases.get_opt(LEASE).await? else {
            let metadata = ObjectMeta { name: Some(LEASE.to_owned()), ..ObjectMeta::default() };
            let spec = self.renewed(LeaseSpec::default());
            self.leases.create(&params, &Lease { metadata, spec: Some(spec) }).await?;
            return Ok(true);
        };

        let spec = lease.spec.take().unwrap_or_default();
        if spec.holder_identity.as_deref() != Some(self.name) {
            if self.seen.0 != lease.metadata.resource_version {
                self.seen = (lease.metadata.resource_version.clone(), Instant::now());
            }
            if self.seen.1.elapsed() < LEASE_DURATION {
                return Ok(false);
            }
        }

        lease.spec = Some(self.renewed(spec));
        self.leases.replace(LEASE, &params, &lease).await?;
        Ok(true)
    }

    fn renewed(&self, old: LeaseSpec) -> LeaseSpec {
        let now = Some(MicroTime(Timestamp::now()));
        let is_new = old.holder_identity.as_deref() != Some(self.name);
        LeaseSpec {
            holder_identity: Some(self.name.to_owned()),
            lease_duration_seconds: Some(LEASE_DURATION.as_secs() as i32),
            lease_transitions: Some(old.lease_transitions.unwrap_or_default() + i32::from(is_new)),
            acquire_time: if is_new { now.clone() } else { old.acquire_time },
            renew_time: now,
            ..LeaseSpec::default()
        }
    }
}
