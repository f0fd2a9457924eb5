//! `compaction`: compacts the event history.

use super::args::CompactionArgs;
use super::cluster::{Cluster, within};
use super::print::{Fields, Format, Header, HeaderOnly, json, outln};
use pintle_command::failure::Failure;
use pintle_wire::etcdserverpb::CompactionRequest;
use std::time::Duration;

/// Timeout of a compaction with `--physical`.
const PHYSICAL_MAX: Duration = Duration::from_secs(600);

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
