//! `move-resources`: moves the objects of whole resources to another storage cluster.
//!
//! ```text
//! check both clusters > raise the target's revision > copy > compact the target > delete from the source
//! ```
//!
//! Keys and values are not changed, so encrypted values stay readable, and the command needs no keys.

mod copy;
mod error;
mod transfer;

pub(crate) use transfer::Transfer;

use super::args::ConnectionArgs;
use super::failed;
use crate::backend::etcd;
use crate::failure::Failure;
use crate::options::{EtcdServers, storage_prefix};
use pintle_apiserver::OverriddenResource;
use pintle_storage::etcd::{Etcd, Options};

/// Flags of `move-resources`.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct MoveResourcesArgs {
    /// Resources, as in --etcd-servers-overrides: /events, coordination.k8s.io/leases, apps/*
    #[arg(value_name = "GROUP/RESOURCE", required = true, value_parser = resource)]
    resources: Vec<OverriddenResource>,
    /// Client URLs of the cluster that gets the objects; --cacert, --cert and --key apply to both clusters
    #[arg(long, value_name = "URLS", value_delimiter = ',', required = true)]
    to: Vec<String>,
    /// Prefix of all keys, as in the flag of the API servers
    #[arg(long, value_name = "PREFIX", default_value = "/registry")]
    etcd_prefix: String,
    /// All API servers serve the resources from --to already: keep its objects, and add those that it lacks
    #[arg(long)]
    merge: bool,
}

fn resource(text: &str) -> Result<OverriddenResource, String> {
    let resource = OverriddenResource::parse(text).filter(|resource| !resource.prefixes().is_empty());
    resource.ok_or_else(|| {
        "expected a built-in resource that --etcd-servers-overrides can move, such as /events or apps/deployments"
            .to_owned()
    })
}

/// Moves the objects, and prints their number.
pub(super) async fn run(reach: &ConnectionArgs, args: &MoveResourcesArgs) -> Result<(), Failure> {
    let prefix = storage_prefix(&args.etcd_prefix);
    let source = client(reach, &reach.endpoints, &prefix)?;
    let target = client(reach, &args.to, &prefix)?;
    let transfer = Transfer::new(&source, &target, &prefix, &args.resources);

    let moved = if args.merge {
        transfer.merge().await.map_err(failed)?
    } else {
        transfer.check_no_api_servers().await.map_err(failed)?;
        transfer.run().await.map_err(failed)?
    };

    println!("moved {} objects to {}", moved.copied, args.to.join(","));
    if moved.present > 0 {
        println!("{} more were there already, and were kept as they are", moved.present);
    }
    Ok(())
}

fn client(reach: &ConnectionArgs, endpoints: &[String], prefix: &str) -> Result<Etcd, Failure> {
    if reach.cert.is_some() != reach.key.is_some() {
        return Err(failed("--cert and --key must be set together"));
    }
    let servers = EtcdServers {
        servers: endpoints.iter().map(|endpoint| endpoint.trim().to_owned()).collect(),
        ca: reach.cacert.clone(),
        certificate: reach.cert.clone().zip(reach.key.clone()),
    };

    let options = Options {
        connect_timeout: reach.dial_timeout,
        call_timeout: reach.dial_timeout.saturating_add(reach.command_timeout),
        ..etcd::options(&servers, prefix)
    };
    Etcd::new(options).map_err(|error| {
        failed(format!("{error}\nhelp: check --endpoints, --to, --cacert, --cert and --key"))
    })
}

#[cfg(test)]
mod tests;
