//! Administration of the cluster: membership changes, and hashes of the contents.

use crate::failure::Failure;
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::cluster_client::ClusterClient;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;
use tonic::transport::{Channel, ClientTlsConfig, Endpoint};

/// Timeout of a request; a membership change waits for other members.
const ASK_MAX: Duration = Duration::from_secs(20);
/// Timeout of a connection.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// Timeout of a membership change, including retries.
const CHANGE_MAX: Duration = Duration::from_secs(90);
/// Delay between two attempts.
const PAUSE: Duration = Duration::from_millis(200);

/// Administration client, independent of the cluster so that faults can be injected in the meantime.
#[derive(Clone, Debug)]
pub(crate) struct Admin {
    /// Client URL of each member.
    pub(super) client_urls: Vec<String>,
    /// Peer URL of each member.
    pub(super) peer_urls: Vec<String>,
    pub(super) tls: ClientTlsConfig,
    pub(super) directory: PathBuf,
}

/// What a member says of the cluster version.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterVersions {
    pub(crate) current: u32,
    /// The newest one that the member agrees to.
    pub(crate) max: u32,
}

/// A leader and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Leadership {
    pub(crate) index: usize,
    term: u64,
}

impl Admin {
    /// The leader, according to its own status.
    pub(crate) async fn leadership(&self) -> Option<Leadership> {
        for index in 0..self.client_urls.len() {
            let Some(status) = self.status(index).await else { continue };
            if status.header.is_some_and(|header| header.member_id == status.leader) {
                return Some(Leadership { index, term: status.raft_term });
            }
        }
        None
    }

    async fn status(&self, index: usize) -> Option<wire::StatusResponse> {
        let mut member = MaintenanceClient::new(self.channel(index).ok()?);
        member.status(wire::StatusRequest {}).await.ok().map(tonic::Response::into_inner)
    }

    /// The cluster versions of a member; `None` if it does not tell them.
    pub(crate) async fn cluster_versions(&self, index: usize) -> Option<ClusterVersions> {
        let mut member = MaintenanceClient::new(self.channel(index).ok()?);
        let response = member.status(wire::StatusRequest {}).await.ok()?;
        let version = |key: &str| response.metadata().get(key)?.to_str().ok()?.parse().ok();

        Some(ClusterVersions {
            current: version("pintle-cluster-version")?,
            max: version("pintle-max-cluster-version")?,
        })
    }

    /// Requests a transfer of the leadership to a member once. Returns whether it leads.
    pub(crate) async fn try_move_leader(&self, index: usize) -> bool {
        let transfer = async {
            let target_id = self.status(index).await?.header?.member_id;
            let mut leader = MaintenanceClient::new(self.channel(self.leadership().await?.index).ok()?);
            leader.move_leader(wire::MoveLeaderRequest { target_id }).await.ok()
        };

        transfer.await.is_some()
    }

    /// Defragments the state database of a member.
    pub(crate) async fn defragment(&self, index: usize) -> Result<(), Failure> {
        let mut member = MaintenanceClient::new(self.channel(index)?);
        let response = member.defragment(wire::DefragmentRequest {}).await;

        response
            .map(drop)
            .map_err(|status| self.unhealthy(format!("m{index} was not defragmented: {status}")))
    }

    /// Adds a learner. Retries until it is listed.
    pub(crate) async fn add_learner(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "added as a learner", async |contact, known| {
            if known.is_some() {
                return Ok(true);
            }
            let request =
                wire::MemberAddRequest { peer_ur_ls: vec![self.peer_urls[index].clone()], is_learner: true };
            contact.member_add(request).await.map(|_| true)
        })
        .await
    }

    /// Promotes a learner. Retries until it has caught up.
    pub(crate) async fn promote(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "promoted", async |contact, known| match known {
            Some(known) if known.is_learner => {
                contact.member_promote(wire::MemberPromoteRequest { id: known.id }).await.map(|_| true)
            }
            known => Ok(known.is_some()),
        })
        .await
    }

    /// Removes a member, whatever its current ID is. Retries until it is no longer listed.
    pub(crate) async fn remove(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "removed", async |contact, known| {
            let Some(known) = known else { return Ok(true) };
            // The next list shows the outcome.
            contact.member_remove(wire::MemberRemoveRequest { id: known.id }).await.map(|_| false)
        })
        .await
    }

    /// Adds a member. Retries until it is a voting member.
    pub(crate) async fn add(&self, index: usize) -> Result<(), Failure> {
        let peer_ur_ls = vec![self.peer_urls[index].clone()];
        self.change(index, "added", async |contact, known| match known {
            Some(known) if !known.is_learner => Ok(true),
            // The leader failed between adding and promoting the learner, so it is removed and added again.
            Some(half) => {
                contact.member_remove(wire::MemberRemoveRequest { id: half.id }).await.map(|_| false)
            }
            None => {
                let request = wire::MemberAddRequest { peer_ur_ls: peer_ur_ls.clone(), is_learner: false };
                contact.member_add(request).await.map(|_| false)
            }
        })
        .await
    }

    /// Updates the peer URL of a member. Retries until the update is visible.
    pub(crate) async fn update(&self, index: usize, peer_url: &str) -> Result<(), Failure> {
        self.change(index, "updated", async |contact, known| {
            // The member is looked up by its old URL.
            let Some(known) = known else { return Ok(true) };
            let request = wire::MemberUpdateRequest { id: known.id, peer_ur_ls: vec![peer_url.to_owned()] };
            contact.member_update(request).await.map(|_| false)
        })
        .await
    }

    /// Requests the removal of a member once. Returns whether it was removed.
    pub(crate) async fn try_remove(&self, contact: usize, index: usize) -> Result<bool, Failure> {
        let mut client = ClusterClient::new(self.channel(contact)?);
        let url = &self.peer_urls[index];
        let Ok(listed) = client.member_list(wire::MemberListRequest { linearizable: true }).await else {
            return Ok(false);
        };
        let listed = listed.into_inner().members;
        let Some(known) = listed.iter().find(|known| known.peer_ur_ls.contains(url)) else {
            return Ok(false);
        };
        // The outcome is determined by the member list, not by the response.
        let _ = client.member_remove(wire::MemberRemoveRequest { id: known.id }).await;
        let request = wire::MemberListRequest { linearizable: false };
        let left = client.member_list(request).await.map(tonic::Response::into_inner);
        Ok(left.is_ok_and(|left| left.members.iter().all(|member| member.id != known.id)))
    }

    /// Requests the addition of a voting member once. Returns whether it was added, after removing it again.
    pub(crate) async fn try_add(&self, contact: usize, peer_url: &str) -> Result<bool, Failure> {
        let mut client = ClusterClient::new(self.channel(contact)?);
        let request = wire::MemberAddRequest { peer_ur_ls: vec![peer_url.to_owned()], is_learner: false };
        let Ok(added) = client.member_add(request).await else { return Ok(false) };
        if let Some(member) = added.into_inner().member {
            // If the removal fails, the cluster has lost its quorum, which the next request detects.
            let _ = client.member_remove(wire::MemberRemoveRequest { id: member.id }).await;
        }
        Ok(true)
    }

    /// Waits until the cluster knows the client URLs of a member.
    pub(crate) async fn is_announced(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "announced", async |_, known| {
            Ok(known.is_some_and(|known| !known.client_ur_ls.is_empty()))
        })
        .await
    }

    /// Hash of a member's contents at a revision, and its compact revision.
    pub(crate) async fn hash(&self, index: usize, revision: u64) -> Result<(u32, i64), Failure> {
        let revision = i64::try_from(revision).unwrap_or(i64::MAX);
        let mut member = MaintenanceClient::new(self.channel(index)?);
        let response = member.hash_kv(wire::HashKvRequest { revision }).await;
        let response =
            response.map_err(|status| self.unhealthy(format!("m{index} returned no hash: {status}")))?;
        let response = response.into_inner();
        Ok((response.hash, response.compact_revision))
    }

    /// Calls `step` with a client of each other member in turn, and with the member's current entry in the list, until
    /// it returns true.
    async fn change(
        &self,
        index: usize,
        what: &str,
        step: impl AsyncFn(&mut ClusterClient<Channel>, Option<wire::Member>) -> Result<bool, tonic::Status>,
    ) -> Result<(), Failure> {
        let deadline = Instant::now() + CHANGE_MAX;
        let mut why = "no member responds".to_owned();
        while Instant::now() < deadline {
            for contact in (0..self.client_urls.len()).filter(|contact| *contact != index) {
                let mut contact = ClusterClient::new(self.channel(contact)?);
                let listed = contact.member_list(wire::MemberListRequest { linearizable: true }).await;
                let Ok(listed) = listed.map(tonic::Response::into_inner) else { continue };
                let url = &self.peer_urls[index];
                let known = listed.members.into_iter().find(|known| known.peer_ur_ls.contains(url));
                match step(&mut contact, known).await {
                    Ok(true) => return Ok(()),
                    Ok(false) => {}
                    Err(status) => why = status.message().to_owned(),
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(self.unhealthy(format!("m{index} could not be {what}: {why}")))
    }

    fn channel(&self, index: usize) -> Result<Channel, Failure> {
        let endpoint = Endpoint::from_shared(self.client_urls[index].clone());
        let endpoint = endpoint.and_then(|endpoint| endpoint.tls_config(self.tls.clone()));
        let endpoint = endpoint.map_err(|error| self.unhealthy(format!("m{index}: {error}")))?;
        Ok(endpoint.timeout(ASK_MAX).connect_timeout(CONNECT_MAX).connect_lazy())
    }

    fn unhealthy(&self, what: String) -> Failure {
        Failure::Unhealthy { what, directory: self.directory.clone() }
    }
}
