//! Start of a new cluster: all members at once, or one that the others join.

use super::{Bootstrap, Cluster, Member, POLL_INTERVAL, Process};
use crate::environment::Environment;
use crate::failure::Failure;
use pintle_launcher::free_ports;
use std::path::{Path, PathBuf};
use std::pin::pin;
use tokio::time::timeout;

/// Settings of a new cluster.
#[derive(Debug)]
pub(crate) struct Settings<'a> {
    pub(crate) members: usize,
    /// Number of further network namespaces, for API servers.
    pub(crate) apiservers: usize,
    pub(crate) binary: &'a Path,
    /// Directory for logs and data; by default a temporary one.
    pub(crate) directory: Option<&'a Path>,
    /// Size of the disk of each member.
    pub(crate) device_bytes: u64,
    /// Whether members keep as much disk space free as by default.
    pub(crate) has_default_reserve: bool,
    /// The reason if there are no namespaces.
    pub(crate) skip_reason: Option<String>,
}

impl Cluster {
    /// A new cluster, whose members wait for [`start`](Self::start).
    pub(crate) fn prepare(settings: Settings<'_>) -> Result<Cluster, Failure> {
        // Process IDs are not unique across PID namespaces.
        let temporary = || std::env::temp_dir().join(format!("pintle-chaos-{:08x}", rand::random::<u32>()));
        let directory = std::path::absolute(settings.directory.map_or_else(temporary, Path::to_owned))?;
        std::fs::create_dir_all(&directory)?;

        let Settings { members, apiservers, device_bytes, .. } = settings;
        let skip_reason = settings.skip_reason.clone();
        let mut cluster = Cluster {
            environment: Environment::prepare(members, apiservers, device_bytes, &directory, skip_reason)?,
            directory,
            is_temporary: settings.directory.is_none(),
            token: "chaos".to_owned(),
            founder_url: None,
            members: Vec::new(),
        };

        for index in 0..members {
            let member = cluster.new_member(index, &settings)?;
            cluster.members.push(member);
        }
        Ok(cluster)
    }

    /// Starts the members, and waits until they are healthy. If the cluster `grows`, the first one starts alone.
    pub(crate) async fn start(&mut self, grows: bool) -> Result<(), Failure> {
        if grows {
            for (index, member) in std::mem::take(&mut self.members).into_iter().enumerate() {
                self.members.push(member);
                self.grow(index).await?;
            }
        }
        self.heal().await?;

        // A member that has missed the first election responds before it votes. It announces itself only afterwards.
        // In smaller clusters, no fault leaves a majority.
        if self.len() > 2 {
            for index in 0..self.len() {
                self.admin().await_announced(index).await?;
            }
        }
        Ok(())
    }

    fn new_member(&self, index: usize, settings: &Settings<'_>) -> Result<Member, Failure> {
        let network = &self.environment.network;
        let ports = if network.supports_faults() { vec![2379, 2380] } else { free_ports(2)? };

        let mut process =
            Process::new(format!("m{index}"), settings.binary, &self.directory, network.enter(index));
        // On a small machine a member has a single thread. The test of storage alone covers that too.
        process.is_multi_threaded = settings.apiservers > 0 || index.is_multiple_of(2);

        let mut member =
            Member::new(process, network.address(index), &ports, self.environment.disks[index].path());
        member.has_default_reserve = settings.has_default_reserve;
        Ok(member)
    }

    /// Starts the latest member as kubeadm does: the first one alone, and each other one as a learner.
    async fn grow(&mut self, index: usize) -> Result<(), Failure> {
        if index == 0 {
            self.members[index].bootstrap = Bootstrap::Alone;
            self.founder_url = Some(self.members[index].peer_url());
            return self.heal().await;
        }

        let admin = self.admin();
        self.members[index].bootstrap = Bootstrap::Added;
        admin.add_learner(index).await?;
        self.run(index)?;

        let mut promoted = pin!(admin.promote(index));
        loop {
            if let Ok(promoted) = timeout(POLL_INTERVAL, &mut promoted).await {
                return promoted;
            }
            self.restart_if_unanswered(index).await?;
        }
    }
}

/// The program to test: the chosen one, or `pintle` in the directory of this program.
pub(crate) fn find_binary(chosen: Option<&Path>) -> Result<PathBuf, Failure> {
    let binary = match chosen {
        Some(chosen) => std::path::absolute(chosen)?,
        None => std::env::current_exe()?.with_file_name("pintle"),
    };

    if binary.is_file() { Ok(binary) } else { Err(Failure::NoBinary(binary)) }
}
