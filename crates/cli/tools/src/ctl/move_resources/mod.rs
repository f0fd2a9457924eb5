//! `move-resources`: moves the objects of whole resources to another storage cluster.
//!
//! ```text
//! check both clusters > raise the target's revision > lock > copy > compact the target > switch > delete from the source > unlock
//! ```
//!
//! Keys and values are not changed, so encrypted values stay readable, and the command needs no keys.

mod checks;
mod copy;
mod custom;
mod error;
mod locks;
mod transfer;

pub use transfer::Transfer;

use super::args::ConnectionArgs;
use super::cluster::storage_client;
use super::print::outln;
use checks::Revisions;
use pintle_catalog::storage_keys::OverriddenResource;
use pintle_command::etcd::storage_prefix;
use pintle_command::failure::{Failure, failed};
use pintle_storage::dial::CONNECTION_HELP;

/// Flags of `move-resources`.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct MoveResourcesArgs {
    /// Resources, as in --etcd-servers-overrides: /events, coordination.k8s.io/leases, apps/*, example.com/widgets
    #[arg(value_name = "GROUP/RESOURCE", required = true, value_parser = resource)]
    resources: Vec<OverriddenResource>,
    /// Client URLs of the cluster that gets the objects; --cacert, --cert and --key apply to both clusters
    #[arg(long, value_name = "URLS", value_delimiter = ',', required = true)]
    to: Vec<String>,
    /// Prefix of all keys, as in the flag of the API servers
    #[arg(long, value_name = "PREFIX", default_value = "/registry")]
    etcd_prefix: String,
    /// API servers have served the resources from --to: keep its objects, add those that it lacks, and discard
    /// the others. For Events and Leases, API servers may keep running
    #[arg(long)]
    merge: bool,
    /// Do not raise the revision of --to. Afterwards, restart all clients that watch the resources, unless
    /// Pintle serves them through --etcd-servers-overrides
    #[arg(long, conflicts_with = "merge")]
    keep_revision: bool,
    /// Only check both clusters and count the objects; API servers may keep running
    #[arg(long)]
    dry_run: bool,
}

fn resource(text: &str) -> Result<OverriddenResource, &'static str> {
    OverriddenResource::parse(text).filter(|resource| !resource.prefixes().is_empty()).ok_or(
        "expected a resource that --etcd-servers-overrides can move, such as /events or apps/deployments",
    )
}

/// Moves the objects, and prints their number.
pub(super) async fn run(connection: &ConnectionArgs, args: &MoveResourcesArgs) -> Result<(), Failure> {
    let prefix = storage_prefix(&args.etcd_prefix);
    let source = storage_client(connection, &connection.endpoints, &prefix)?;
    let target = storage_client(connection, &args.to, &prefix)?;
    let mut transfer = Transfer {
        merges: args.merge,
        keeps_revision: args.keep_revision,
        ..Transfer::new(&source, &target, &prefix, &args.resources)
    };
    let to = args.to.join(",");

    // A cluster that does not respond would hold up the first list for a minute.
    transfer.revisions().await.map_err(|error| Failure::with_help(error, CONNECTION_HELP))?;
    transfer.find_custom_resources().await.map_err(failed)?;

    if args.dry_run {
        let behind = transfer.check().await.map_err(failed)?.behind;
        let objects = transfer.count().await.map_err(failed)?;
        outln!("would move {objects} objects to {to}, after {behind} writes that raise its revision");
        return Ok(());
    }

    transfer.check_no_api_servers(Revisions::ZERO).await.map_err(failed)?;
    let moved = transfer.run().await.map_err(failed)?;

    outln!("moved {} objects to {to}", moved.copied);
    if moved.present > 0 {
        outln!("{} more were there already, from an earlier run or from API servers", moved.present);
    }
    Ok(())
}

#[cfg(test)]
mod interrupted;
#[cfg(test)]
mod tests;
