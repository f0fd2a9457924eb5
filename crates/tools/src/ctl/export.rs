//! `snapshot export`: converts a backup to an etcd snapshot.

use super::args::SnapshotExportArgs;
use super::print::{Fields, Format, json, outln};
use super::progress::Progress;
use super::{failed, interrupt};
use pintle_command::failure::Failure;
use pintle_command::pki::create_private;
use pintle_raftstore::backup::{self, Exported};
use serde::Serialize;
use std::fs;
use std::path::PathBuf;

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
    let mut part = args.etcd_file.as_os_str().to_owned();
    part.push(".part");
    let part = PathBuf::from(part);
    let remove = || drop(fs::remove_file(&part));
    let unwritable = |error: &std::io::Error| {
        Failure::file(&args.etcd_file, error, "choose a file in a writable directory with enough free space")
    };
    let file = create_private(&part).map_err(|error| unwritable(&error))?;
    let backup = args.file.clone();
    let path = part.clone();
    let exported = interrupt::run(remove, move || {
        let mut progress = Progress::new();
        backup::export(&backup, &path, file, &mut |stage, done, total| {
            progress.show_stage(stage, done, total)
        })
    });
    let exported = exported.and_then(|exported| exported.map_err(failed));
    let exported = exported.and_then(|exported| {
        fs::rename(&part, &args.etcd_file).map_err(|error| unwritable(&error)).map(|()| exported)
    });
    let Exported { revision, keys, leases } = exported.inspect_err(|_| remove())?;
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
