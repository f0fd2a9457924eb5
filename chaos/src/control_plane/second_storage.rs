//! `--second-storage`: a storage cluster for Events and Leases, and its faults.
//!
//! Its members run in the network namespace of the test, which all API servers reach, and have plain
//! directories.

use super::plane::ControlPlane;
use crate::cluster::{Cluster, Member, Process, describe};
use crate::failure::Failure;
use pintle_launcher::free_ports;
use rand::Rng;

const RESOURCES: [&str; 2] = ["/events", "coordination.k8s.io/leases"];
/// Value of --initial-cluster-token.
const TOKEN: &str = "chaos-second";

/// Prepares as many members as the main cluster has.
pub(super) fn members(main: &Cluster) -> Result<Vec<Member>, Failure> {
    let ports = free_ports(2 * main.len())?;
    let mut members = Vec::new();
    for (index, ports) in ports.chunks(2).enumerate() {
        let name = format!("second{index}");
        let disk = main.directory.join(&name);
        std::fs::create_dir_all(&disk)?;

        let process = Process::new(name, &main.members[0].process.binary, &main.directory, Vec::new());
        members.push(Member::new(process, main.environment.network.own_address(), ports, disk));
    }

    // Each command line names all members.
    let storage = describe(&members, TOKEN, &main.environment.certificates);
    for member in &mut members {
        member.process.arguments = member.arguments(&storage);
    }
    Ok(members)
}

/// Flag of the API servers; `None` without members.
pub(super) fn flag(members: &[Member], main: &Cluster) -> Option<String> {
    let storage = describe(members, TOKEN, &main.environment.certificates);
    (!members.is_empty()).then(|| storage.overrides_flag(&RESOURCES))
}

impl ControlPlane {
    pub(super) async fn kill_second_member(&mut self) -> Result<(), Failure> {
        let index = self.nemesis.random.random_range(0..self.second.len());
        self.nemesis.kill_process(&mut self.second[index].process).await?;
        self.nemesis.sleep(10..1500).await;

        self.second[index].process.start()
    }

    /// Writes of the main cluster's resources must continue.
    pub(super) async fn kill_second_cluster(&mut self) -> Result<(), Failure> {
        for member in &mut self.second {
            self.nemesis.kill_process(&mut member.process).await?;
        }
        self.nemesis.sleep(500..5000).await;
        self.nemesis.expect_progress().await;

        self.second.iter_mut().try_for_each(|member| member.process.start())
    }

    /// The same with requests that hang, and that may be applied after their quotas were counted again.
    pub(super) async fn hold_second_cluster(&mut self) -> Result<(), Failure> {
        self.second.iter().try_for_each(|member| member.process.set_paused(true))?;
        self.nemesis.sleep(500..7000).await;
        self.nemesis.expect_progress().await;

        self.second.iter().try_for_each(|member| member.process.set_paused(false))
    }
}
