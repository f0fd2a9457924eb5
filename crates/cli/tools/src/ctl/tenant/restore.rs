//! `tenant restore`. Revisions must not go back for the other tenants, so the old values are written as new revisions.
//!
//! The tenant has no access meanwhile, and can't read those revisions later. So it never sees a mix of two states.

use super::closed::Closed;
use super::fence::{Fence, LastCommand};
use super::owner::{Owner, removed_tenant};
use super::{
    Access, PROGRESS, STEP_KEYS, access, change, find, grant_access, identity, page, prefix_permission,
    read_rights, status,
};
use crate::archive_key::ArchiveKeyArgs;
use crate::ctl::auth::call;
use crate::ctl::cluster::{Cluster, Connection};
use crate::ctl::print::{bytes, outln};
use crate::ctl::prompt;
use crate::ctl::request_error::RequestError;
use bytes::Bytes;
use pintle_archive::{Moment, Reader, Record, Selection, Target};
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{printable, progress_bar};
use pintle_encryption::KeyName;
use pintle_raftstore::node::tenants::{closed_key, id_prefix, removed_key};
use pintle_raftstore::state_machine::auth::Rights;
use pintle_storage::etcd::messages::txn_request;
use pintle_storage::{LeaseId, Op, Txn};
use pintle_wire::authpb::Permission;
use pintle_wire::etcdserverpb as pb;
use pintle_wire::pintle::tenants::Tenant;
use pintle_wire::pintle::tenants::change_request::Change;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use tonic::Response;

/// Maximum size of one write, unless it has only one key.
const STEP_BYTES: usize = 256 << 10;
/// Shortest TTL of a new lease in seconds. It is also the TTL of a lease whose own is not in the archive.
const TTL_MIN: u64 = 60;

type Records = BTreeMap<Bytes, Record>;

/// Flags of `tenant restore`.
#[derive(Clone, Debug, clap::Args)]
pub(in crate::ctl) struct RestoreArgs {
    /// Name of the tenant
    name: String,
    /// Directory or s3:// URL of the archive
    #[arg(long, value_name = "URL", env = "PINTLE_ARCHIVE", hide_env_values = true)]
    from: String,
    /// Time to restore: 2026-12-28T03:00:00Z, the local '2026-12-28 03:00', the most recent 03:00, '10m ago', or revision=N
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = crate::history_client::Moment::parse_target, required_unless_present = "to_revision")]
    to_time: Option<Target>,
    /// Revision to restore
    #[arg(long, value_name = "REVISION", conflicts_with = "to_time")]
    to_revision: Option<u64>,
    /// Timeline to restore, as `archive status` shows it
    #[arg(long, value_name = "NUMBER")]
    timeline: Option<u32>,
    /// Allow a moment before the tenant was added, when its name may have belonged to somebody else
    #[arg(long)]
    from_earlier_tenant: bool,
    /// Don't ask for a confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    key: ArchiveKeyArgs,
}

pub(super) async fn run(cluster: &Cluster, args: &RestoreArgs) -> Result<(), Failure> {
    let name = &args.name;
    let mut connection = cluster.connect_any().await?;
    let last_command = LastCommand::read(&mut connection, name).await?;
    let owner = Owner::of(&mut connection, name).await?;
    let rights = read_rights(&mut connection).await?;
    let tenant = restorable(&mut connection, &rights, args).await?;
    let current = page(&mut connection, name, None).await?;

    let reader = args.key.reader(&args.from).await?;
    if reader.spans().iter().all(|span| span.cluster != current.header.unwrap_or_default().cluster_id) {
        errln!("warning: this is the archive of another storage cluster");
    }
    let target = args.to_time.unwrap_or(Target::Revision(args.to_revision.unwrap_or_default()));
    let moment = reader.locate(target, args.timeline).await.map_err(failed)?;
    if moment.position.revision < tenant.created_revision && !args.from_earlier_tenant {
        return Err(Failure::with_help(
            format!(
                "{name} was added after {moment}, so it would get the Secrets of an earlier tenant with its name"
            ),
            "choose a later moment, or set --from-earlier-tenant if both are the same",
        ));
    }
    let (archived, id_keys) = read(&reader, &moment, name).await?;
    check_space(&mut connection, &tenant, &archived, &moment).await?;
    name_encryption_keys(&archived);

    let (count, old_count, flags) = (current.count, archived.len(), moment.flags());
    let plan = format!(
        "This replaces the {count} keys of {name} with the {old_count} keys of {moment}.\n\
         The tenant has no access until that is done. After an interruption, repeat it with {flags}."
    );
    prompt::confirm(&plan, name, args.yes)?;

    // The token of the first login may have expired by now.
    let mut connection = cluster.connect_any().await?;
    let command = format!("tenant restore {name} {flags}");
    let closed = Closed::close(&mut connection, name, last_command, owner, command).await?;
    let help = format!(
        "if `pintle ctl tenant list` keeps showing no access for {name}, repeat the restore with {flags}; if that \
         can't succeed, see \"Give up a restore\" in docs/operations/tenants.md"
    );
    replace(connection, closed, tenant, archived, id_keys, &moment)
        .await
        .map_err(|error| Failure::with_help(error, &help))
}

/// The tenant as it is, or as it was before its removal.
async fn restorable(
    connection: &mut Connection,
    rights: &Rights,
    args: &RestoreArgs,
) -> Result<Tenant, Failure> {
    let name = &args.name;
    if access(rights, name) == Access::Other {
        return Err(failed(format!(
            "the access of {name} can't be revoked and granted again\nhelp: authentication must be enabled, and \
             `pintle ctl user get {name} --detail` must show only the role {name} with the prefix /{name}/"
        )));
    }
    if let Ok(tenant) = find(rights, name) {
        return Ok(tenant.clone());
    }

    if rights.user(name).is_some()
        || rights.role(name).is_some()
        || page(connection, name, None).await?.count > 0
    {
        return Err(Failure::with_help(
            format!("there is no tenant {name}, but there are keys, a user or a role with that name"),
            "if they are to be replaced, first run `pintle ctl tenant add` with --adopt",
        ));
    }
    match removed_tenant(connection, name).await? {
        Some(tenant) => Ok(tenant),
        None if args.from_earlier_tenant => {
            errln!("warning: {name} gets no limit; set one with `pintle ctl tenant add {name} --limit SIZE`");
            let created_revision = connection.current_revision().await.map_err(failed)?.cast_unsigned();
            Ok(Tenant { name: name.clone(), created_revision, ..Tenant::default() })
        }
        None => Err(Failure::with_help(
            format!("there is no tenant {name}, and no record of its removal"),
            "check the name with `pintle ctl tenant list`, or set --from-earlier-tenant to create it from the archive",
        )),
    }
}

/// Refuses a restore that could not write its first key. Whether all keys fit is only an estimate, so that is a warning.
async fn check_space(
    connection: &mut Connection,
    tenant: &Tenant,
    archived: &Records,
    moment: &Moment,
) -> Result<(), Failure> {
    // A full storage still accepts deletions.
    let size_of = |records: &Records| -> u64 {
        records.values().filter(|record| !record.is_deletion()).map(|record| record.size() as u64).sum()
    };
    let size = size_of(archived);
    if (1..size).contains(&tenant.limit_bytes) {
        errln!(
            "warning: the restored {} exceed the limit of the tenant, so it can't create objects",
            bytes(size)
        );
    }

    if accepts_puts(connection).await? {
        let status = status(connection).await?;
        let free = (status.db_size_quota - status.db_size_in_use).max(0).cast_unsigned();
        if status.db_size_quota > 0 && size > free {
            errln!(
                "warning: the restore writes up to {}, and {} is near its quota; a full storage stops all tenants",
                bytes(size),
                connection.endpoint
            );
        }
        return Ok(());
    }

    let written = size_of(&differences(connection, &tenant.name, archived.clone()).await?);
    if written == 0 {
        return Ok(());
    }
    Err(Failure::with_help(
        format!("the restore would write {}, but the storage is full", bytes(written)),
        &format!(
            "wait for the next compaction, or give the members more space; if this tenant has filled the storage, run \
             `pintle ctl tenant remove`, wait for a compaction, and restore it with {}",
            moment.flags()
        ),
    ))
}

/// A full storage rejects a transaction with a put in any branch. This one is in the branch that never runs.
async fn accepts_puts(connection: &mut Connection) -> Result<bool, Failure> {
    let request = txn_request(Txn::new().otherwise(Op::put("health", "")));
    let probe = async |member: &mut Connection| match member.kv.txn(request).await {
        Ok(_) => Ok(Response::new(true)),
        Err(status) if matches!(status.clone().into(), RequestError::NoSpace(_)) => Ok(Response::new(false)),
        Err(status) => Err(status),
    };
    connection.call(probe).await
}

/// A key may have been retired since, and only the tenant's API servers know which ones they have.
fn name_encryption_keys(records: &Records) {
    let keys = records.values().filter_map(|record| KeyName::of_encrypted(&record.value));
    for key in BTreeSet::from_iter(keys.map(|key| key.to_string())) {
        errln!("The tenant's API servers will need {} in their encryption configuration.", printable(&key));
    }
}

/// Reads all keys of the tenant into memory, so that a damaged archive is noticed before anything changes. Also returns
/// the key of its ID, if it had one.
async fn read(reader: &Reader, moment: &Moment, name: &str) -> Result<(Records, Vec<Bytes>), Failure> {
    let prefix = prefix_permission(name).key;
    let closed = closed_key(name);
    let ids = id_prefix(name);
    let is_own = |directory: &[u8]| directory.starts_with(&prefix) || directory == ids;
    let mut records = Records::new();
    let mut add = |record: Record| {
        let record = record.detached();
        records.insert(record.key.clone(), record);
        Ok(())
    };
    let bar = progress_bar(PROGRESS, "reading", 0);
    let mut show = |done, total| {
        bar.set_length(total);
        bar.set_position(done);
    };

    let selection = Selection::Directories(&is_own, &BTreeSet::from([closed.clone()]));
    for damage in reader.state(moment, selection, &mut add, &mut show).await.map_err(failed)? {
        errln!("warning: {damage}; an earlier snapshot was used, with the same result");
    }
    if let Some(record) = records.get(&closed) {
        return Err(Failure::with_help(
            format!("{name} was being restored or removed at {moment}, so it had only a part of its keys"),
            &format!("--to-revision {} is the last moment before that", record.create_revision - 1),
        ));
    }
    let id_keys = records.keys().filter(|key| key.starts_with(&ids)).cloned().collect();
    records.retain(|key, _| key.starts_with(&prefix));
    if records.is_empty() {
        return Err(failed(format!("{name} had no keys at {moment}\nhelp: check the time and the archive")));
    }
    Ok((records, id_keys))
}

async fn replace(
    mut connection: Connection,
    closed: Closed,
    tenant: Tenant,
    archived: Records,
    id_keys: Vec<Bytes>,
    moment: &Moment,
) -> Result<(), Failure> {
    let name = &tenant.name;
    let fence = &closed.fence;
    let rights = read_rights(&mut connection).await?;
    if find(&rights, name).is_err() {
        change(&mut connection, fence, Change::Put(tenant.clone())).await?;
    }
    // This stops the writes that members have already proposed. It is also all that members of 0.3 enforce.
    if access(&rights, name) == Access::Prefix {
        let Permission { key, range_end, .. } = prefix_permission(name);
        let request = pb::AuthRoleRevokePermissionRequest { role: name.into(), key, range_end };
        call!(connection.role_revoke_permission(fence.request(request)));
    }

    let changes = differences(&mut connection, name, archived).await?;
    let count = changes.len();
    write(&mut connection, fence, changes).await?;
    let is_earlier_tenant = moment.position.revision < tenant.created_revision;
    if is_earlier_tenant {
        identity::restore(&mut connection, fence, name, id_keys).await?;
        errln!(
            "note: {name} accepts the certificates that it had then; `pintle ctl tenant add {name}` issues one"
        );
    }
    // The put makes a new revision. The events of the last one have the replaced values, which may be another owner's.
    fence.write(&mut connection, Txn::new().then(Op::put(removed_key(name), ""))).await?;
    fence.write(&mut connection, Txn::new().then(Op::delete(removed_key(name)))).await?;

    let mut tenant = find(&read_rights(&mut connection).await?, name)?.clone();
    tenant.oldest_revision = connection.current_revision().await.map_err(failed)?.cast_unsigned();
    if is_earlier_tenant {
        // The name has gone back to an earlier owner, so the time in between is somebody else's.
        tenant.created_revision = tenant.oldest_revision;
    }
    change(&mut connection, fence, Change::Put(tenant)).await?;
    grant_access(&mut connection, fence, name).await?;
    closed.finish(&mut connection).await?;
    outln!("Tenant {name} restored; keys changed: {count}. Restart its controllers and schedulers.");
    Ok(())
}

/// The puts and deletions that turn the current keys into the archived ones.
async fn differences(
    connection: &mut Connection,
    name: &str,
    mut records: Records,
) -> Result<Records, Failure> {
    let bar = progress_bar(PROGRESS, "comparing", 0);
    let mut after = None;
    loop {
        let current = page(connection, name, after).await?;
        let Some(last) = current.kvs.last() else { return Ok(records) };
        after = Some(last.key.clone());
        bar.set_length(bar.position() + current.count.cast_unsigned());
        bar.inc(current.kvs.len() as u64);

        for kv in current.kvs {
            match records.entry(Bytes::copy_from_slice(&kv.key)) {
                // A record without a version is a deletion.
                Entry::Vacant(entry) => _ = entry.insert(Record::default()),
                Entry::Occupied(old)
                    if old.get().value == kv.value && (old.get().lease == 0) == (kv.lease == 0) =>
                {
                    drop(old.remove())
                }
                Entry::Occupied(_) => {}
            }
        }
    }
}

async fn write(connection: &mut Connection, fence: &Fence, changes: Records) -> Result<(), Failure> {
    let bar = progress_bar(PROGRESS, "writing", changes.len() as u64);
    let mut changes = changes.into_iter().peekable();
    while changes.peek().is_some() {
        // The old leases may have expired. Each step gets new ones, by TTL, so that none expires before it is used.
        let mut leases = BTreeMap::new();
        let mut txn = Txn::new();
        let mut bytes = 0;
        while txn.success.len() < STEP_KEYS
            && let Some((key, record)) =
                changes.next_if(|(_, next)| bytes == 0 || bytes + next.size() <= STEP_BYTES)
        {
            bytes += record.size();
            txn = txn.then(if record.is_deletion() {
                Op::delete(key)
            } else if record.lease == 0 {
                Op::put(key, record.value)
            } else {
                let lease = match leases.entry(record.lease_ttl) {
                    Entry::Occupied(entry) => *entry.get(),
                    Entry::Vacant(entry) => *entry.insert(grant_lease(connection, record.lease_ttl).await?),
                };
                Op::put_leased(key, record.value, lease)
            });
        }

        bar.inc(txn.success.len() as u64);
        fence.write(connection, txn).await?;
    }
    Ok(())
}

async fn grant_lease(connection: &mut Connection, ttl: u64) -> Result<LeaseId, Failure> {
    let request = pb::LeaseGrantRequest { id: 0, ttl: ttl.max(TTL_MIN).cast_signed() };
    let granted = connection.call(async |member| member.lease.lease_grant(request).await).await?;
    LeaseId::new(granted.id).ok_or_else(|| failed("the member has granted a lease without an ID"))
}
