//! `--second-storage`: a storage cluster for Events and Leases.

use super::commands::{STORAGE_PREFIX, StorageCredentials};
use super::plan::Plan;
use pintle_catalog::storage_keys::OverriddenResource;
use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_tools::ctl::Transfer;

const RESOURCES: [&str; 2] = ["/events", "coordination.k8s.io/leases"];

/// Name of a member, and of its directory.
pub(super) fn member_name(index: usize) -> String {
    format!("second-storage-{}", index + 1)
}

/// Flag of an API server that reaches the members at these URLs; `None` without a second storage cluster.
pub(super) fn flag(urls: &[String]) -> Option<String> {
    let entries = RESOURCES.map(|resource| format!("{resource}#{}", urls.join(";")));
    (!urls.is_empty()).then(|| format!("--etcd-servers-overrides={}", entries.join(",")))
}

/// Moves the objects of earlier starts without a second storage cluster there. No API server may run.
///
/// # Errors
/// If the move fails. The objects stay where they are.
pub(super) async fn move_objects(plan: &Plan, credentials: &StorageCredentials) -> Result<(), Failure> {
    if plan.second_members.is_empty() {
        return Ok(());
    }

    let main = credentials.connect(&plan.members)?;
    let second = credentials.connect(&plan.second_members)?;
    let resources = RESOURCES.map(|text| OverriddenResource::parse(text).expect("it has one slash"));
    let mut transfer = Transfer::new(&main, &second, STORAGE_PREFIX, &resources);
    // The main cluster may be far ahead. The API servers end watches from its revisions.
    transfer.keeps_revision = true;

    let failed = |error| {
        Failure::Other(format!(
            "Events and Leases can't be moved to the second storage cluster; --reset deletes all objects\n\
             `pintle ctl move-resources` reports: {error}"
        ))
    };
    if transfer.count().await.map_err(failed)? > 0 {
        errln!("moving Events and Leases to the second storage cluster");
        transfer.run().await.map_err(failed)?;
    }
    Ok(())
}
