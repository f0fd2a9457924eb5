//! `snapshot save`, `snapshot status` and `snapshot restore`.

use super::archive;
use super::args::{SnapshotRestoreArgs, SnapshotStatusArgs};
use super::cluster::{Cluster, Connection};
use super::print::{Fields, Format, Table, bytes, json, outln};
use super::progress::{self, Progress};
use super::scratch_dir::PartFile;
use futures_util::StreamExt;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::initial_cluster::initial_members;
use pintle_command::pki::create_private;
use pintle_raftstore::backup::{self, AuthSummary, BackupError, RestoreOptions, Restored, Status};
use pintle_wire::etcdserverpb::SnapshotRequest;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

/// Timeout of each message of a backup. The member writes a snapshot before the first one.
const SILENCE_MAX: Duration = Duration::from_secs(600);
/// Bytes after which the file is synced. A sync of a member's log waits behind a large write to the same disk.
const SYNC_BYTES: u64 = 1 << 20;
/// Added to the nice value for the verification, which takes a whole processor, perhaps beside a member.
const VERIFY_NICENESS: i32 = 15;
/// Version of the storage schema, as numbered by etcd.
const STORAGE_VERSION: &str = "3.6.0";

/// Saves a backup of a current member. Without a quorum the furthest will do: the recovery from its loss begins with a backup.
pub(super) async fn save(cluster: &Cluster, file: &Path) -> Result<(), Failure> {
    if let Ok((connection, _)) = cluster.connect_current().await {
        return save_from(connection, file).await;
    }

    // If no member responds at all, this fails with the error of each one.
    let connection = cluster.connect_furthest().await?;
    let endpoint = connection.endpoint.clone();
    save_from(connection, file).await?;
    errln!(
        "warning: the backup may lack acknowledged writes, because no member served a linearizable read; it has the data of {endpoint}"
    );
    Ok(())
}

/// Saves a backup of this member. The file gets its name only when it is complete, verified and synced.
pub(super) async fn save_from(connection: Connection, file: &Path) -> Result<(), Failure> {
    let part_file = PartFile::of(file)?;
    let part = part_file.path();
    let mut progress = Progress::new();
    let endpoint = connection.endpoint.clone();
    let version = receive(connection, part, &mut progress).await?;

    let path = part.to_owned();
    let verified = tokio::task::spawn_blocking(move || {
        if let Err(error) = rustix::process::nice(VERIFY_NICENESS) {
            errln!("warning: can't lower the priority; verifying at the normal one: {error}");
        }
        backup::status(&path, &mut |stage, done, total| progress.show_stage(stage, done, total))
    });
    let verified = verified.await.map_err(failed)?;
    let status = verified.map_err(|error| match error {
        BackupError::NotABackup(_) => {
            failed(format!("{endpoint} sent neither a Pintle backup nor an etcd snapshot; nothing was saved"))
        }
        error => failed(format!(
            "the backup from {endpoint} is damaged; nothing was saved: {error}\nhelp: retry, or use another member"
        )),
    })?;
    if !status.hashed {
        return Err(failed(format!(
            "the backup from {endpoint} ends before its hash; nothing was saved\nhelp: retry, or use another member"
        )));
    }

    fs::rename(part, file).map_err(|error| unwritable(file, &error))?;
    // The new name is only durable once its directory is synced.
    let directory =
        file.parent().filter(|directory| !directory.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::File::open(directory)
        .and_then(|directory| directory.sync_all())
        .map_err(|error| unwritable(directory, &error))?;

    outln!("Snapshot saved at {}", file.display());
    outln!("Server version {version}");
    Ok(())
}

/// Writes the stream of a member to the file and syncs it. Returns the server version.
async fn receive(
    mut connection: Connection,
    part: &Path,
    progress: &mut Progress,
) -> Result<String, Failure> {
    let silent =
        || failed(format!("no data received for {SILENCE_MAX:?}\nhelp: retry, or use another member"));
    let response = timeout(SILENCE_MAX, connection.maintenance.snapshot(SnapshotRequest {})).await;
    let mut stream =
        response.map_err(|_| silent())?.map_err(|status| connection.failure(&status.into()))?.into_inner();

    // Private, because it contains all Secrets.
    let file = create_private(part).map_err(|error| unwritable(part, &error))?;
    let mut file = tokio::fs::File::from_std(file);

    let mut received = 0;
    let mut synced = 0;
    let mut version = String::new();
    while let Some(response) = timeout(SILENCE_MAX, stream.next()).await.map_err(|_| silent())? {
        let response = response.map_err(|status| connection.failure(&status.into()))?;
        file.write_all(&response.blob).await.map_err(|error| unwritable(part, &error))?;
        received += response.blob.len() as u64;
        if received - synced >= SYNC_BYTES {
            // Only `flush` reports that the last write has failed.
            file.flush().await.map_err(|error| unwritable(part, &error))?;
            file.sync_data().await.map_err(|error| unwritable(part, &error))?;
            synced = received;
        }

        version = response.version;
        progress.show("saving", received, received.saturating_add(response.remaining_bytes));
    }

    file.sync_all().await.map_err(|error| unwritable(part, &error))?;
    Ok(version)
}

pub(super) fn unwritable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::file(path, error, "choose a file in a writable directory with enough free space")
}

/// Status of a backup in JSON; the first fields are those of etcdutl.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Contents {
    hash: u32,
    revision: u64,
    total_key: u64,
    total_size: u64,
    version: &'static str,
    compact_revision: u64,
    records: u64,
    leases: u64,
    raft_term: u64,
    raft_index: u64,
    cluster_version: u32,
    auth: AuthSummary,
    members: BTreeMap<String, Vec<String>>,
    /// Whether the file ends with a hash of its contents, which was verified.
    hashed: bool,
}

/// Verifies a backup, and prints its status.
pub(super) fn status(args: &SnapshotStatusArgs, format: Format) -> Result<(), Failure> {
    let status = backup::status(&args.file, &mut progress::of_stages()).map_err(failed)?;
    let Status { hash, revision, compacted, keys, records, leases, size, hashed, position, .. } = status;
    let (raft_term, raft_index) = position;

    if !hashed {
        warn_of_missing_hash(&args.file);
    }

    let members: BTreeMap<String, Vec<String>> =
        status.members.into_values().map(|member| (member.name, member.peer_urls)).collect();
    if format == Format::Json {
        json(&Contents {
            hash,
            revision,
            total_key: keys,
            total_size: size,
            version: STORAGE_VERSION,
            compact_revision: compacted,
            records,
            leases,
            raft_term,
            raft_index,
            cluster_version: status.cluster_version,
            auth: status.auth,
            members,
            hashed,
        });
        return Ok(());
    }
    if format == Format::Fields {
        let fields = Fields::default().value("Hash", hash).value("Revision", revision);
        fields.value("Keys", keys).value("Size", size).text("Version", STORAGE_VERSION).print();
        return Ok(());
    }

    let mut table = Table::new(&[
        "hash",
        "revision",
        "total keys",
        "total size",
        "version",
        "compact revision",
        "leases",
        "raft term",
        "raft index",
        "members",
    ]);
    table.row(vec![
        format!("{hash:x}"),
        revision.to_string(),
        keys.to_string(),
        bytes(size),
        STORAGE_VERSION.to_owned(),
        compacted.to_string(),
        leases.to_string(),
        raft_term.to_string(),
        raft_index.to_string(),
        members.into_keys().collect::<Vec<_>>().join(" "),
    ]);
    table.print(format);
    if status.auth != AuthSummary::default() {
        errln!("note: the backup has {}", status.auth);
    }
    Ok(())
}

/// No error, because the file in the data directory of a member that no longer runs has none.
fn warn_of_missing_hash(file: &Path) {
    errln!(
        "warning: {} has no hash, so damage may go unnoticed; it was copied from a data directory, or is cut off",
        file.display()
    );
}

/// Summary of a restore in JSON.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct RestoreSummary {
    data_dir: String,
    cluster_id: u64,
    member_id: u64,
    initial_cluster_token: String,
    revision: u64,
    compact_revision: u64,
    backup_revision: u64,
    records: u64,
    leases: u64,
    /// Only from an archive, like the next field.
    #[serde(skip_serializing_if = "Option::is_none")]
    timeline: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    backup_unix_millis: Option<i64>,
}

/// Restores a backup or an archive to a new data directory, and prints how to start the member.
pub(super) fn restore(args: &SnapshotRestoreArgs, format: Format) -> Result<(), Failure> {
    let members = initial_members(
        &args.name,
        &args.initial_advertise_peer_urls,
        args.initial_cluster.as_deref().unwrap_or_default(),
    )?;
    let options = RestoreOptions {
        backup: args.file.clone().unwrap_or_default(),
        directory: args.data_dir(),
        name: args.name.clone(),
        members,
        token: args.initial_cluster_token.clone(),
        bump: args.bump()?,
        undone_revisions: 0,
        discard_auth: args.discard_auth,
        // All moments of an archive get the same new revision.
        id_from_content: args.archive.from.is_some(),
    };

    let (restored, moment) = match &args.archive.from {
        Some(url) => {
            let (restored, moment) = archive::restore::run(url, &args.archive, options)?;
            (restored, Some(moment))
        }
        None => (backup::restore(&options, &mut progress::of_stages()).map_err(failed)?, None),
    };

    if let Some(file) = &args.file
        && !restored.hashed
    {
        warn_of_missing_hash(file);
    }

    if args.discard_auth {
        errln!(
            "warning: users and roles were not restored; every client that can connect may read and write all keys"
        );
    } else if restored.auth != AuthSummary::default() {
        errln!("note: restored with {}", restored.auth);
    } else {
        // The backup may be older than the first user.
        let note = "The backup has no users, so authentication is disabled";
        if format == Format::Json { errln!("{note}") } else { outln!("{note}") }
    }

    if format == Format::Json {
        json(&RestoreSummary {
            data_dir: args.data_dir().display().to_string(),
            cluster_id: restored.identity.cluster,
            member_id: restored.identity.member,
            initial_cluster_token: restored.identity.token,
            revision: restored.revision,
            compact_revision: restored.compacted,
            backup_revision: restored.backed_up,
            records: restored.records,
            leases: restored.leases,
            timeline: moment.map(|moment| moment.timeline),
            backup_unix_millis: moment.map(|moment| moment.position.time.0),
        });
    } else {
        if let Some(moment) = &moment {
            outln!("{}", archive::restore::describe(&args.archive, moment));
        }
        print_instructions(args, &restored);
    }
    Ok(())
}

fn print_instructions(args: &SnapshotRestoreArgs, restored: &Restored) {
    let Restored { identity, revision, compacted, backed_up, records, leases, .. } = restored;
    let directory = args.data_dir().display().to_string();
    outln!(
        "Restored member {} ({:x}) of new cluster {:x} into {directory}",
        args.name,
        identity.member,
        identity.cluster
    );
    if revision < compacted {
        outln!(
            "Revision {backed_up} is increased at the first start; clients have to list all objects again"
        );
    } else if revision > backed_up {
        outln!("Revision {revision}, increased from {backed_up}; clients have to list all objects again");
    } else {
        outln!("Revision {revision}, not increased: restart clients that have seen later revisions");
    }
    outln!("{records} keys and revisions of keys, {leases} leases\n");

    let urls = args.initial_advertise_peer_urls.join(",");
    outln!("Start it as follows, and all other members accordingly:");
    outln!("  pintle storage --name {} --data-dir {directory} \\", args.name);
    if let Some(members) = &args.initial_cluster {
        outln!("      --initial-cluster {members} \\");
    }
    outln!("      --initial-cluster-token {} \\", identity.token);
    outln!("      --initial-advertise-peer-urls {urls} --listen-peer-urls {urls} \\");
    outln!("      --listen-client-urls URLS --advertise-client-urls URLS");
}
