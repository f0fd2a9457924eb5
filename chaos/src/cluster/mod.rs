//! Cluster of processes, each with its own data directory, disk and network namespace.

mod admin;
mod agreement;
mod member;
mod process;
mod start;

pub(crate) use admin::Admin;
pub(crate) use agreement::{check_hashes, check_reversions};
pub(crate) use member::{Bootstrap, Member, describe};
pub(crate) use process::Process;
pub(crate) use start::{Settings, find_binary};

use crate::environment::{Disk, Environment, tool};
use crate::failure::Failure;
use pintle_launcher::{cluster, free_ports};
use pintle_storage::Storage;
use pintle_storage::etcd::{Etcd, Options};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Log text of a leader when a follower lacks entries that it has acknowledged.
const REVERTED: &str = "follower log is reverted";
/// Error of a new member that has not reached the others in time.
const NO_RESPONSE: &str = "no member of the cluster at --initial-cluster responds";
/// Timeout for the cluster to recover when no fault is active.
pub(crate) const HEAL_TIMEOUT: Duration = Duration::from_secs(90);
/// Interval of health checks.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Cluster of processes.
#[derive(Debug)]
pub(crate) struct Cluster {
    /// Directory of the logs, and of the data directories of a failed run.
    pub(crate) directory: PathBuf,
    is_temporary: bool,
    /// Value of --initial-cluster-token.
    token: String,
    /// Peer URL with which the first member has initialized the cluster, if it did so alone.
    pub(crate) founder_url: Option<String>,
    pub(crate) environment: Environment,
    pub(crate) members: Vec<Member>,
}

impl Cluster {
    pub(crate) fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether its only member runs inside of an API server.
    pub(crate) fn is_embedded(&self) -> bool {
        self.members.iter().any(|member| member.embedded_in.is_some())
    }

    /// Its members as they are now.
    pub(crate) fn describe(&self) -> cluster::Storage {
        describe(&self.members, &self.token, &self.environment.certificates)
    }

    /// Client of all members.
    pub(crate) fn client(&self) -> Result<Arc<Etcd>, Failure> {
        self.client_for(&self.members)
    }

    /// Client of one member.
    pub(crate) fn client_of(&self, index: usize) -> Result<Arc<Etcd>, Failure> {
        self.client_for(&self.members[index..=index])
    }

    fn client_for(&self, members: &[Member]) -> Result<Arc<Etcd>, Failure> {
        let mut options = Options::new(members.iter().map(Member::client_url));
        options.tls = self.environment.certificates.files();

        Ok(Arc::new(Etcd::new(options)?))
    }

    /// Administration client.
    pub(crate) fn admin(&self) -> Admin {
        Admin {
            client_urls: self.members.iter().map(Member::client_url).collect(),
            peer_urls: self.members.iter().map(Member::peer_url).collect(),
            tls: self.environment.certificates.grpc_client.clone(),
            directory: self.directory.clone(),
        }
    }

    /// An unused peer port for a member.
    pub(crate) fn free_peer_port(&self, index: usize) -> Result<u16, Failure> {
        // In its own network namespace, only the ports of the member itself are in use.
        if self.environment.network.supports_faults() {
            return Ok(if self.members[index].peer_port == 2380 { 2390 } else { 2380 });
        }
        Ok(free_ports(1)?[0])
    }

    pub(crate) fn is_running(&self, index: usize) -> bool {
        self.members[index].process.is_running()
    }

    /// Starts a member unless it is running.
    pub(crate) fn run(&mut self, index: usize) -> Result<(), Failure> {
        self.members[index].process.arguments = self.members[index].arguments(&self.describe());
        self.members[index].process.start()
    }

    /// Kills a member.
    pub(crate) async fn kill(&mut self, index: usize) -> Result<(), Failure> {
        self.members[index].process.kill().await
    }

    /// Pauses or resumes a member.
    pub(crate) fn set_paused(&self, index: usize, is_paused: bool) -> Result<(), Failure> {
        self.members[index].process.set_paused(is_paused)
    }

    /// Waits until a member has ended by itself. Returns false after the timeout.
    pub(crate) async fn await_end(&mut self, index: usize, timeout: Duration) -> Result<bool, Failure> {
        self.members[index].process.await_end(timeout).await
    }

    /// Starts a new member again that has ended because the others did not respond, as a service manager would.
    /// On a busy machine its first connections can time out. Returns whether it did so.
    pub(crate) async fn restart_if_unanswered(&mut self, index: usize) -> Result<bool, Failure> {
        let process = &mut self.members[index].process;
        let has_ended = !process.is_running() || process.has_exited();
        let is_unanswered =
            || process.log.tail().lines().last().is_some_and(|line| line.contains(NO_RESPONSE));
        if !has_ended || !is_unanswered() {
            return Ok(false);
        }

        process.kill().await?;
        process.start()?;
        Ok(true)
    }

    /// Number of times that a leader has logged that a follower lacks entries which it has acknowledged.
    pub(crate) fn reversions(&self) -> usize {
        self.members.iter().map(|member| member.process.log.since(0).matches(REVERTED).count()).sum()
    }

    /// Removes the data directory of a stopped member; it will start with an empty one.
    pub(crate) fn lose_directory(&mut self, index: usize) -> Result<(), Failure> {
        let member = &mut self.members[index];
        std::fs::remove_dir_all(member.directory())?;
        member.directories += 1;
        Ok(())
    }

    /// Removes all faults, starts stopped members, and waits until all members respond.
    pub(crate) async fn heal(&mut self) -> Result<(), Failure> {
        self.environment.network.heal()?;
        for index in 0..self.len() {
            if self.is_running(index) {
                self.set_paused(index, false)?;
            } else {
                self.run(index)?;
            }
        }

        let deadline = Instant::now() + HEAL_TIMEOUT;
        for index in 0..self.len() {
            let client = self.client_of(index)?;
            while let Err(error) = client.revision().await {
                if self.members[index].process.has_exited() && !self.restart_if_unanswered(index).await? {
                    let log = self.members[index].process.log.tail();
                    return Err(self.unhealthy(format!("m{index} ended during recovery:\n{log}")));
                }
                if Instant::now() > deadline {
                    let what =
                        format!("m{index} does not respond within {} s: {error}", HEAL_TIMEOUT.as_secs());
                    return Err(self.unhealthy(what));
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    pub(crate) fn unhealthy(&self, what: String) -> Failure {
        Failure::Unhealthy { what, directory: self.directory.clone() }
    }

    /// Kills all members. Their files are kept after a failed run.
    pub(crate) async fn stop(mut self, has_passed: bool) {
        for index in 0..self.len() {
            // Member processes end with this one in any case.
            let _ = self.kill(index).await;
        }

        if has_passed && self.is_temporary {
            if let Err(failure) = self.remove_files() {
                println!("can't remove {}: {failure}", self.directory.display());
            }
            return;
        }

        self.keep_files();
        println!("logs and data directories: {}", self.directory.display());
    }

    fn remove_files(&self) -> Result<(), Failure> {
        self.environment.disks.iter().try_for_each(Disk::remove)?;
        Ok(std::fs::remove_dir_all(&self.directory)?)
    }

    /// Copies data directories from devices that are unmounted when this process ends.
    fn keep_files(&self) {
        let disks = self.members.iter().zip(&self.environment.disks);
        for (member, _) in disks.filter(|(_, disk)| disk.is_device()) {
            let copy = self.directory.join(format!("files-of-{}", member.process.name));
            if let Err(failure) = tool::copy_directory(&member.disk, &copy) {
                println!("can't copy the data directory of {}: {failure}", member.process.name);
            }
        }
    }
}
