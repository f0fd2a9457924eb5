//! Cluster of processes, each with its own data directory, disk and network namespace.

mod admin;
mod member;

pub(crate) use admin::Admin;
pub(crate) use member::{Member, RESERVE_BYTES};

use crate::environment::{Disk, Environment};
use crate::failure::Failure;
use pintle_storage::Storage;
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::suite::free_ports;
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for the cluster to recover when no fault is active.
pub(crate) const HEAL_MAX: Duration = Duration::from_secs(90);
/// Interval of health checks.
const PAUSE: Duration = Duration::from_millis(100);

/// Cluster of processes.
#[derive(Debug)]
pub(crate) struct Cluster {
    binary: PathBuf,
    /// Directory of the logs, and of the data directories of a failed run.
    directory: PathBuf,
    is_temporary: bool,
    pub(crate) environment: Environment,
    pub(crate) members: Vec<Member>,
}

impl Cluster {
    /// Starts a new cluster, and waits until it is healthy. `why_not` is the reason if there are no namespaces.
    pub(crate) async fn start(
        count: usize,
        binary: Option<&Path>,
        directory: Option<&Path>,
        why_not: Option<String>,
    ) -> Result<Cluster, Failure> {
        let binary = binary.map_or_else(sibling_binary, |binary| Ok(binary.to_owned()))?;
        if !binary.is_file() {
            return Err(Failure::NoBinary(binary));
        }
        // Process IDs are not unique across PID namespaces.
        let temporary = || std::env::temp_dir().join(format!("pintle-chaos-{:08x}", rand::random::<u32>()));
        let is_temporary = directory.is_none();
        let directory = directory.map_or_else(temporary, Path::to_owned);
        std::fs::create_dir_all(&directory)?;
        let environment = Environment::prepare(count, &directory, why_not)?;
        let ports = if environment.network.supports_faults() {
            [2379, 2380].repeat(count)
        } else {
            free_ports(2 * count)?
        };
        let member = |(index, ports): (usize, &[u16])| Member {
            name: format!("m{index}"),
            address: environment.network.address(index),
            client_port: ports[0],
            peer_port: ports[1],
            disk: environment.disks[index].path(),
            directories: 0,
            added: false,
            log: directory.join(format!("m{index}.log")),
            enter: environment.network.enter(index),
            incarnation: Arc::new(AtomicU64::new(0)),
            process: None,
        };
        let members = ports.chunks(2).enumerate().map(member).collect();
        let mut cluster = Cluster { binary, directory, is_temporary, environment, members };
        for index in 0..count {
            cluster.run(index)?;
        }
        cluster.heal().await?;
        Ok(cluster)
    }

    pub(crate) fn len(&self) -> usize {
        self.members.len()
    }

    /// Client of all members.
    pub(crate) fn client(&self) -> Result<Arc<Etcd>, Failure> {
        Ok(Arc::new(Etcd::new(Options::new(self.members.iter().map(Member::client_url)))?))
    }

    /// Client of one member.
    pub(crate) fn client_of(&self, index: usize) -> Result<Arc<Etcd>, Failure> {
        Ok(Arc::new(Etcd::new(Options::new([self.members[index].client_url()]))?))
    }

    /// Administration client.
    pub(crate) fn admin(&self) -> Admin {
        Admin {
            client_urls: self.members.iter().map(Member::client_url).collect(),
            peer_urls: self.members.iter().map(Member::peer_url).collect(),
            directory: self.directory.clone(),
        }
    }

    /// An unused peer port for a member.
    pub(crate) fn free_peer_port(&self, index: usize) -> Result<u16, Failure> {
        let now = self.members[index].peer_port;
        // In its own network namespace, only the ports of the member itself are in use.
        if self.environment.network.supports_faults() {
            return Ok(if now == 2380 { 2390 } else { 2380 });
        }
        Ok(free_ports(1)?[0])
    }

    pub(crate) fn is_running(&self, index: usize) -> bool {
        self.members[index].process.is_some()
    }

    /// Starts a member unless it is running.
    pub(crate) fn run(&mut self, index: usize) -> Result<(), Failure> {
        if self.is_running(index) {
            return Ok(());
        }
        let name = |member: &Member| format!("{}={}", member.name, member.peer_url());
        let members: Vec<String> = self.members.iter().map(name).collect();
        self.members[index].run(&self.binary, &members.join(","))
    }

    /// Kills a member.
    pub(crate) async fn kill(&mut self, index: usize) -> Result<(), Failure> {
        self.members[index].kill().await
    }

    /// Pauses or resumes a member.
    pub(crate) fn hold(&self, index: usize, still: bool) -> Result<(), Failure> {
        self.members[index].signal(if still { Signal::STOP } else { Signal::CONT })
    }

    /// Waits until a member has ended by itself. Returns false after the timeout.
    pub(crate) async fn await_end(&mut self, index: usize, timeout: Duration) -> Result<bool, Failure> {
        let deadline = Instant::now() + timeout;
        while !self.members[index].has_exited() {
            if Instant::now() > deadline {
                return Ok(false);
            }
            tokio::time::sleep(PAUSE / 2).await;
        }
        self.kill(index).await?;
        Ok(true)
    }

    /// Removes the data directory of a stopped member; it will start with an empty one.
    pub(crate) fn lose_directory(&mut self, index: usize) -> Result<(), Failure> {
        let member = &mut self.members[index];
        std::fs::remove_dir_all(member.directory())?;
        member.directories += 1;
        Ok(())
    }

    /// Replaces a member by a new one with an empty data directory.
    pub(crate) async fn replace(&mut self, index: usize) -> Result<(), Failure> {
        let admin = self.admin();
        admin.remove(index).await?;
        self.lose_directory(index)?;
        admin.add(index).await?;
        self.members[index].added = true;
        self.run(index)
    }

    /// Removes all faults, starts stopped members, and waits until all members respond.
    pub(crate) async fn heal(&mut self) -> Result<(), Failure> {
        self.environment.network.heal()?;
        for index in 0..self.len() {
            if self.is_running(index) {
                self.hold(index, false)?;
            } else {
                self.run(index)?;
            }
        }
        let deadline = Instant::now() + HEAL_MAX;
        for index in 0..self.len() {
            let client = self.client_of(index)?;
            while let Err(error) = client.revision().await {
                if self.members[index].has_exited() {
                    let log = self.members[index].log_tail();
                    return Err(self.unhealthy(format!("m{index} ended during recovery:\n{log}")));
                }
                if Instant::now() > deadline {
                    let within = HEAL_MAX.as_secs();
                    return Err(
                        self.unhealthy(format!("m{index} does not respond within {within} s: {error}"))
                    );
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
        Ok(())
    }

    pub(crate) fn unhealthy(&self, what: String) -> Failure {
        Failure::Unhealthy { what, directory: self.directory.clone() }
    }

    /// Kills all members. Their files are kept after a failed run.
    pub(crate) async fn stop(mut self, is_good: bool) {
        for index in 0..self.len() {
            // Member processes end with this one in any case.
            let _ = self.kill(index).await;
        }
        if is_good && self.is_temporary {
            let removed = self.environment.disks.iter().try_for_each(Disk::remove);
            if let Err(failure) = removed.and_then(|()| Ok(std::fs::remove_dir_all(&self.directory)?)) {
                println!("can't remove {}: {failure}", self.directory.display());
            }
            return;
        }
        self.keep_files();
        println!("logs and data directories of the members: {}", self.directory.display());
    }

    /// Copies data directories from devices that are unmounted when this process ends.
    fn keep_files(&self) {
        let disks = self.members.iter().zip(&self.environment.disks);
        for (member, _) in disks.filter(|(_, disk)| disk.is_device()) {
            let copy = self.directory.join(format!("files-of-{}", member.name));
            let argv = ["cp", "-a", "--sparse=always"].map(str::to_owned);
            let paths = [&member.disk, &copy].map(|path| path.display().to_string());
            let argv: Vec<&str> = argv.iter().chain(&paths).map(String::as_str).collect();
            if let Err(failure) = crate::environment::tool::run(&argv) {
                println!("can't copy the data directory of {}: {failure}", member.name);
            }
        }
    }
}

/// Path of `pintle` in the directory of this program.
fn sibling_binary() -> Result<PathBuf, Failure> {
    Ok(std::env::current_exe()?.with_file_name("pintle"))
}
