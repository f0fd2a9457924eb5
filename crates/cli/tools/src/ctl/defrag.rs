//! `compaction` compacts the event history. `defrag` defragments the storage of members, which returns the disk space
//! that compactions have freed.

use super::args::{CompactionArgs, DefragArgs};
use super::cluster::{Cluster, WithoutQuorum, within};
use super::endpoint::took;
use super::print::{Fields, Format, Header, HeaderOnly, json, outln};
use super::request_error::{RequestError, with_advice};
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::etcd_api::{PURGE_HISTORY, PURGE_LOG};
use pintle_storage::dial::Endpoint;
use pintle_wire::etcdserverpb::{CompactionRequest, DefragmentRequest};
use std::time::Duration;
use tokio::time::Instant;
use tonic::Request;
use tonic::metadata::MetadataValue;

/// Timeout of a defragmentation, which rewrites the storage of a member.
const DEFRAG_MAX: Duration = Duration::from_secs(600);

/// Timeout of a compaction with `--physical`.
const PHYSICAL_MAX: Duration = Duration::from_secs(600);

/// Defragments the members one after the other.
pub(super) async fn defrag(cluster: &Cluster, args: DefragArgs) -> Result<(), Failure> {
    let targets = cluster.targets(args.all.cluster, WithoutQuorum::Fail).await?;

    let mut errors = Vec::new();
    for address in &targets.addresses {
        let started = Instant::now();
        let outcome = defragment(cluster, address, args).await;
        let took = took(started.elapsed());
        match outcome {
            Ok(()) => outln!("Finished defragmenting etcd member[{address}]. took {took}"),
            Err(error) => {
                errln!("Failed to defragment etcd member[{address}]. took {took}. ({error})");
                errors.push(error);
            }
        }
    }

    match errors.len() {
        0 => targets.require_all_voters(),
        count => Err(failed(with_advice(&format!("defragmentation failed on {count} members"), &errors))),
    }
}

async fn defragment(cluster: &Cluster, address: &Endpoint, args: DefragArgs) -> Result<(), RequestError> {
    let mut request = Request::new(DefragmentRequest {});
    if args.purge_log {
        request.metadata_mut().insert(PURGE_LOG, MetadataValue::from_static("true"));
    }
    if args.purge_history {
        request.metadata_mut().insert(PURGE_HISTORY, MetadataValue::from_static("true"));
    }

    let mut connection = cluster.connect(address).await?;
    let call = async {
        let response = connection.maintenance.defragment(request).await?;
        let metadata = response.metadata().clone();
        Ok(response.map(|_| metadata))
    };
    let metadata = within(DEFRAG_MAX, call).await?;

    for (is_wanted, key, part) in
        [(args.purge_log, PURGE_LOG, "log"), (args.purge_history, PURGE_HISTORY, "history")]
    {
        if is_wanted && !metadata.contains_key(key) {
            let text = format!("it has kept its {part}: --purge-{part} needs a current release of Pintle");
            return Err(RequestError::Response(text));
        }
    }
    if metadata.get(PURGE_HISTORY).is_some_and(|is_purged| is_purged == "false") {
        errln!(
            "warning: the history of {address} still has old values; --purge-history deletes it, and earlier changes \
             can't be undone then"
        );
    }
    Ok(())
}

/// Compacts the history below a revision.
pub(super) async fn compact(cluster: &Cluster, args: &CompactionArgs, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let limit = if args.physical { PHYSICAL_MAX } else { connection.timeout() };
    let request = CompactionRequest { revision: args.revision, physical: args.physical };
    let compacted =
        within(limit, connection.kv.compact(request)).await.map_err(|error| connection.failure(&error))?;

    let header = Header::of(compacted.header.as_ref());
    match format {
        Format::Json => json(&HeaderOnly { header }),
        Format::Fields => Fields::of(header).print(),
        _ => outln!("compacted revision {}", args.revision),
    }
    Ok(())
}
