//! `snapshot export`: converts a backup to an etcd snapshot.

use super::args::SnapshotExportArgs;
use super::print::{Fields, Format, json, outln};
use super::progress;
use super::scratch_dir::PartFile;
use super::snapshot::unwritable;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::pki::create_private;
use pintle_raftstore::backup::{self, Exported};
use serde::Serialize;
use std::fs;

/// Summary in JSON.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Written {
    revision: u64,
    total_key: u64,
    leases: u64,
}

/// Converts a backup to an etcd snapshot. The file gets its name only when it is complete and synced.
pub(super) fn run(args: &SnapshotExportArgs, format: Format) -> Result<(), Failure> {
    let part = PartFile::of(&args.etcd_file)?;
    let file = create_private(part.path()).map_err(|error| unwritable(&args.etcd_file, &error))?;

    let Exported { revision, keys, leases, auth } =
        backup::export(&args.file, part.path(), file, &mut progress::of_stages()).map_err(failed)?;
    fs::rename(part.path(), &args.etcd_file).map_err(|error| unwritable(&args.etcd_file, &error))?;
    if auth.tenants > 0 {
        errln!(
            "warning: etcd has no tenants, so their limits are lost; their users, roles and keys are kept"
        );
    }

    match format {
        Format::Json => json(&Written { revision, total_key: keys, leases }),
        Format::Fields => {
            Fields::default().value("Revision", revision).value("Keys", keys).value("Leases", leases).print();
        }
        _ => {
            outln!("etcd snapshot saved at {}", args.etcd_file.display());
            outln!(
                "{keys} keys and {leases} leases at revision {revision}; restore it with `etcdutl snapshot restore`"
            );
        }
    }
    Ok(())
}
