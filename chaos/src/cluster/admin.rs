//! Administration of the cluster: membership changes, hashes of the contents, and backup and restore with the
//! commands of an operator.

use super::{Bootstrap, Cluster};
use crate::environment::tool;
use crate::failure::Failure;
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::cluster_client::ClusterClient;
use pintle_wire::etcdserverpb::maintenance_client::MaintenanceClient;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::Instant;
use tonic::transport::{Channel, ClientTlsConfig, Endpoint};

/// Timeout of a request; a membership change waits for other members.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of a membership change, including retries.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(90);
/// Delay between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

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
        if let Err(status) = member.defragment(wire::DefragmentRequest {}).await {
            return Err(self.unhealthy(format!("m{index} was not defragmented: {status}")));
        }
        Ok(())
    }

    /// Adds a learner. Retries until it is listed.
    pub(crate) async fn add_learner(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "added as a learner", async |client, listed| {
            if listed.is_some() {
                return Ok(true);
            }
            let request =
                wire::MemberAddRequest { peer_ur_ls: vec![self.peer_urls[index].clone()], is_learner: true };
            client.member_add(request).await.map(|_| true)
        })
        .await
    }

    /// Promotes a learner. Retries until it has caught up.
    pub(crate) async fn promote(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "promoted", async |client, listed| match listed {
            Some(listed) if listed.is_learner => {
                client.member_promote(wire::MemberPromoteRequest { id: listed.id }).await.map(|_| true)
            }
            listed => Ok(listed.is_some()),
        })
        .await
    }

    /// Removes a member, whatever its current ID is. Retries until it is no longer listed.
    pub(crate) async fn remove(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "removed", async |client, listed| {
            let Some(listed) = listed else { return Ok(true) };
            // The next list shows the outcome.
            client.member_remove(wire::MemberRemoveRequest { id: listed.id }).await.map(|_| false)
        })
        .await
    }

    /// Adds a member. Retries until it is a voting member.
    pub(crate) async fn add(&self, index: usize) -> Result<(), Failure> {
        let peer_ur_ls = vec![self.peer_urls[index].clone()];
        self.change(index, "added", async |client, listed| match listed {
            Some(listed) if !listed.is_learner => Ok(true),
            // The leader failed between adding and promoting the learner, so it is removed and added again.
            Some(learner) => {
                client.member_remove(wire::MemberRemoveRequest { id: learner.id }).await.map(|_| false)
            }
            None => {
                let request = wire::MemberAddRequest { peer_ur_ls: peer_ur_ls.clone(), is_learner: false };
                client.member_add(request).await.map(|_| false)
            }
        })
        .await
    }

    /// Updates the peer URL of a member. Retries until the update is visible.
    pub(crate) async fn update(&self, index: usize, peer_url: &str) -> Result<(), Failure> {
        self.change(index, "updated", async |client, listed| {
            // The member is looked up by its old URL.
            let Some(listed) = listed else { return Ok(true) };
            let request = wire::MemberUpdateRequest { id: listed.id, peer_ur_ls: vec![peer_url.to_owned()] };
            client.member_update(request).await.map(|_| false)
        })
        .await
    }

    /// Requests the removal of a member once. Returns whether it was removed.
    pub(crate) async fn try_remove(&self, contact: usize, index: usize) -> Result<bool, Failure> {
        let mut client = ClusterClient::new(self.channel(contact)?);
        let Ok(before) = client.member_list(wire::MemberListRequest { linearizable: true }).await else {
            return Ok(false);
        };
        let Some(wire::Member { id, .. }) = self.find(before.into_inner(), index) else { return Ok(false) };

        // The outcome is determined by the member list, not by the response.
        let _ = client.member_remove(wire::MemberRemoveRequest { id }).await;
        let after = client.member_list(wire::MemberListRequest { linearizable: false }).await;
        Ok(after.is_ok_and(|after| after.get_ref().members.iter().all(|member| member.id != id)))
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
    pub(crate) async fn await_announced(&self, index: usize) -> Result<(), Failure> {
        self.change(index, "announced", async |_, listed| {
            Ok(listed.is_some_and(|listed| !listed.client_ur_ls.is_empty()))
        })
        .await
    }

    /// Hash of a member's contents at a revision, and its compact revision.
    pub(crate) async fn hash(&self, index: usize, revision: u64) -> Result<(u32, i64), Failure> {
        let revision = i64::try_from(revision).unwrap_or(i64::MAX);
        let mut member = MaintenanceClient::new(self.channel(index)?);
        let response = member.hash_kv(wire::HashKvRequest { revision }).await;
        let no_hash = |status| self.unhealthy(format!("m{index} returned no hash: {status}"));

        let response = response.map_err(no_hash)?.into_inner();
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
        let deadline = Instant::now() + CHANGE_TIMEOUT;
        let mut last_error = "no member responds".to_owned();

        while Instant::now() < deadline {
            for contact in (0..self.client_urls.len()).filter(|contact| *contact != index) {
                let mut client = ClusterClient::new(self.channel(contact)?);
                let list = client.member_list(wire::MemberListRequest { linearizable: true }).await;
                let Ok(list) = list else { continue };

                match step(&mut client, self.find(list.into_inner(), index)).await {
                    Ok(true) => return Ok(()),
                    Ok(false) => {}
                    Err(status) => last_error = status.message().to_owned(),
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }

        Err(self.unhealthy(format!("m{index} could not be {what}: {last_error}")))
    }

    /// The entry with the peer URL of a member.
    fn find(&self, list: wire::MemberListResponse, index: usize) -> Option<wire::Member> {
        list.members.into_iter().find(|member| member.peer_ur_ls.contains(&self.peer_urls[index]))
    }

    /// Channel to a member, which connects at its first request.
    pub(crate) fn channel(&self, index: usize) -> Result<Channel, Failure> {
        let endpoint = Endpoint::from_shared(self.client_urls[index].clone());
        let endpoint = endpoint.and_then(|endpoint| endpoint.tls_config(self.tls.clone()));
        let endpoint = endpoint.map_err(|error| self.unhealthy(format!("m{index}: {error}")))?;
        Ok(endpoint.timeout(REQUEST_TIMEOUT).connect_timeout(CONNECT_TIMEOUT).connect_lazy())
    }

    fn unhealthy(&self, what: String) -> Failure {
        Failure::Unhealthy { what, directory: self.directory.clone() }
    }
}

impl Cluster {
    /// Saves a backup of a healthy cluster, and returns its path.
    pub(crate) fn save_backup(&self) -> Result<PathBuf, Failure> {
        let backup = self.directory.join("backup.db");
        let mut flags = vec![format!("--endpoints={}", self.members[0].client_url())];
        flags.extend(self.environment.certificates.pki.storage.client.flags("cacert", "cert", "key"));
        flags.extend(["--dial-timeout=30s", "--command-timeout=60s"].map(str::to_owned));
        self.run_snapshot_command("save", &backup, &flags)?;

        Ok(backup)
    }

    /// Output of `pintle ctl snapshot status` for a backup, in JSON.
    pub(crate) fn backup_status(&self, backup: &Path) -> Result<String, Failure> {
        self.run_snapshot_command("status", backup, &["--write-out=json".to_owned()])
    }

    /// Replaces the data directories of all members, which must be stopped. The same token gives the same
    /// cluster ID. Without `bumps_revision`, revisions are used again.
    pub(crate) fn restore(
        &mut self,
        backup: &Path,
        token: &str,
        bumps_revision: bool,
    ) -> Result<(), Failure> {
        self.token = token.to_owned();
        self.founder_url = None;

        for index in 0..self.len() {
            self.lose_directory(index)?;
            self.members[index].bootstrap = Bootstrap::Together;

            let mut flags = self.members[index].identity_flags(&self.describe());
            if !bumps_revision {
                flags.extend(["--bump-revision=0", "--mark-compacted=false"].map(str::to_owned));
            }
            self.run_snapshot_command("restore", backup, &flags)?;
        }
        Ok(())
    }

    fn run_snapshot_command(
        &self,
        command: &str,
        backup: &Path,
        flags: &[String],
    ) -> Result<String, Failure> {
        let binary = self.members[0].process.binary.to_string_lossy();
        let backup = backup.to_string_lossy();
        let mut argv = vec![&*binary, "ctl", "snapshot", command, &*backup];
        argv.extend(flags.iter().map(String::as_str));

        tool::run(&argv)
    }
}
