//! Rolling upgrade and downgrade, in the order of the manual. The members are upgraded first, and downgraded last.

use super::Args;
use super::markers::Markers;
use super::plane::ControlPlane;
use super::steps::Step;
use crate::failure::Failure;
use std::path::{Path, PathBuf};

/// A program, and the limit of the cluster version that its members get.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Release {
    /// Its name in the report.
    name: &'static str,
    binary: PathBuf,
    max_cluster_version: Option<u32>,
}

/// Step of an upgrade or a downgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UpgradeStep {
    ReplaceMember(usize, Release),
    ReplaceServer(usize, Release),
    /// From one member to another, each with the name of its release.
    SendSnapshot {
        from: (usize, &'static str),
        to: (usize, &'static str),
    },
}

/// The steps from the `earlier` program to the `tested` one. With a limit of the cluster version, they go there, back,
/// and there again without the limit.
pub(super) fn plan(args: &Args, earlier: &Path, tested: &Path) -> Vec<Step> {
    let old = Release { name: "old", binary: earlier.to_owned(), max_cluster_version: None };
    let new = Release { name: "new", binary: tested.to_owned(), max_cluster_version: None };
    let servers = |release: &Release| -> Vec<UpgradeStep> {
        (0..args.separate_servers()).map(|index| UpgradeStep::ReplaceServer(index, release.clone())).collect()
    };
    let mut passes = Vec::new();

    if args.max_cluster_version.is_some() {
        let capped = Release { max_cluster_version: args.max_cluster_version, ..new.clone() };
        passes
            .push(("upgrade-held-back", [members(args.members(), &old, &capped), servers(&capped)].concat()));
        passes.push(("downgrade", [servers(&old), members(args.members(), &capped, &old)].concat()));
    }

    let mut upgrade = [members(args.members(), &old, &new), servers(&new)].concat();
    if args.members() > 2 {
        upgrade.push(UpgradeStep::SendSnapshot { from: (1, new.name), to: (2, new.name) });
    }
    passes.push(("upgrade", upgrade));

    let mut plan = Vec::new();
    for (pass, steps) in passes {
        plan.extend(steps.into_iter().map(|step| Step::Upgrade(pass, step)));
    }
    plan
}

/// Replaces all members. After the first one, a snapshot goes in each direction between the releases, if the cluster
/// has a majority without the receiver.
fn members(count: usize, before: &Release, after: &Release) -> Vec<UpgradeStep> {
    let mut steps = vec![UpgradeStep::ReplaceMember(0, after.clone())];

    if count > 2 {
        steps.push(UpgradeStep::SendSnapshot { from: (0, after.name), to: (1, before.name) });
        steps.push(UpgradeStep::SendSnapshot { from: (2, before.name), to: (0, after.name) });
    }
    steps.extend((1..count).map(|index| UpgradeStep::ReplaceMember(index, after.clone())));
    steps
}

impl ControlPlane {
    /// Takes a step. Writes must continue, and no marker of this or an earlier step may be lost.
    pub(super) async fn upgrade(&mut self, step: UpgradeStep, markers: &mut Markers) -> Result<(), Failure> {
        match step {
            UpgradeStep::ReplaceMember(index, release) => {
                markers.set(self, &format!("member-{index}"), release.name).await?;
                self.replace_member(index, release).await?;
            }
            UpgradeStep::ReplaceServer(index, release) => {
                markers.set(self, &format!("apiserver-{index}"), release.name).await?;
                self.shut_down(|plane| &mut plane.processes[index]).await?;
                self.nemesis.expect_progress().await;
                self.processes[index].binary = release.binary;
            }
            UpgradeStep::SendSnapshot { from: (from, sender), to: (to, receiver) } => {
                self.nemesis.send_snapshot(&mut self.cluster, from, to).await?;
                self.nemesis.note(format!("snapshot from {sender} to {receiver}:"));
            }
        }

        self.heal().await?;
        markers.expect_everywhere(self).await
    }

    async fn replace_member(&mut self, index: usize, release: Release) -> Result<(), Failure> {
        self.shut_down(|plane| &mut plane.cluster.members[index].process).await?;
        self.nemesis.expect_progress_without_one(&self.cluster).await;

        let member = &mut self.cluster.members[index];
        member.process.binary = release.binary;
        member.max_cluster_version = release.max_cluster_version;
        Ok(())
    }
}
