//! `tenant`: the Kubernetes clusters that share this storage.
//!
//! The tenant `blue` is a user, a role and limits with that name, and the keys below `/blue/`. No call changes all of
//! them at once. So each command reads what exists and takes the missing steps, and can be repeated after a failure.
//! The members deny all calls of the tenant while it is [closed](closed::Closed).

mod add;
mod closed;
mod fence;
mod identity;
mod owner;
mod remove;
mod restore;

use super::args::ConnectionArgs;
use super::auth::{call, permission};
use super::cluster::{Cluster, Connection};
use super::print::{Format, Table, bytes, json};
use bytes::Bytes;
use fence::Fence;
use pintle_command::failure::Failure;
use pintle_raftstore::node::tenants::closed_key;
use pintle_raftstore::state_machine::auth::Rights;
use pintle_storage::KeyRange;
use pintle_wire::authpb::Permission;
use pintle_wire::authpb::UserAddOptions;
use pintle_wire::authpb::permission::Type;
use pintle_wire::etcdserverpb as pb;
use pintle_wire::mvccpb::KeyValue;
use pintle_wire::pintle::tenants::change_request::Change;
use pintle_wire::pintle::tenants::{ChangeRequest, GetRequest, GetResponse, Tenant};

/// Maximum number of keys in one request. The writes of all other tenants wait while it is applied.
const STEP_KEYS: usize = 64;
const PROGRESS: &str = "{msg:10} [{bar:40}] {pos}/{len} {eta}";

/// Subcommands of `tenant`.
#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum TenantCommand {
    /// Add a tenant with a user, a role and a certificate, or change its limit; prints the flags for its API server
    Add(add::AddArgs),
    /// List all tenants with their sizes and limits
    List,
    /// Take one tenant back to a moment of an archive, while the others keep running
    Restore(restore::RestoreArgs),
    /// Delete a tenant with all its keys
    Remove {
        /// Name of the tenant
        name: String,
        /// Don't ask for a confirmation
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(
    flags: &ConnectionArgs,
    command: &TenantCommand,
    format: Format,
) -> Result<(), Failure> {
    let cluster = Cluster::of(flags)?;
    match command {
        TenantCommand::Add(args) => add::run(&cluster, flags, args).await,
        TenantCommand::List => list(&cluster, format).await,
        TenantCommand::Restore(args) => restore::run(&cluster, args).await,
        TenantCommand::Remove { name, yes } => remove::run(&cluster, name, *yes).await,
    }
}

#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct Listed<'a> {
    name: &'a str,
    size_bytes: u64,
    history_bytes: u64,
    limit_bytes: u64,
    access: &'static str,
}

async fn list(cluster: &Cluster, format: Format) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let GetResponse { state, usage, .. } = get(&mut connection).await?;
    let rights = Rights::new(state.unwrap_or_default());

    let mut listed = Vec::new();
    let mut table = Table::new(&["name", "size", "history", "limit", "access"]);
    for (tenant, usage) in rights.state().tenants.iter().zip(usage) {
        let (name, limit_bytes) = (&tenant.name, tenant.limit_bytes);
        let (size_bytes, history_bytes) = (usage.current_bytes, usage.history_bytes);
        let is_closed = value_of(&mut connection, closed_key(name)).await?.is_some();
        let access = match access(&rights, name) {
            _ if is_closed => "none",
            Access::Prefix => "prefix",
            Access::Missing | Access::Suspended => "none",
            Access::Other => "other",
        };
        let limit = if limit_bytes == 0 { "none".to_owned() } else { bytes(limit_bytes) };
        table.row(vec![name.clone(), bytes(size_bytes), bytes(history_bytes), limit, access.to_owned()]);
        listed.push(Listed { name, size_bytes, history_bytes, limit_bytes, access });
    }

    match format {
        Format::Json => json(&listed),
        Format::Table => table.print(format),
        Format::Simple | Format::Fields => table.print_columns(),
    }
    Ok(())
}

/// What the user of a tenant may do.
#[derive(PartialEq, Eq)]
enum Access {
    /// The user does not exist, or has no role.
    Missing,
    /// Its role has no permission, as during a restore.
    Suspended,
    /// It may read and write exactly its prefix.
    Prefix,
    /// It has other roles or permissions, or authentication is disabled.
    Other,
}

fn access(rights: &Rights, name: &str) -> Access {
    let roles = rights.user(name).map_or(&[][..], |user| &user.roles);
    let held = rights.role(name).map_or(&[][..], |role| &role.key_permission);
    match (roles, held) {
        _ if !rights.is_enabled() => Access::Other,
        ([], _) => Access::Missing,
        ([role], []) if role == name => Access::Suspended,
        ([role], [held]) if role == name && *held == prefix_permission(name) => Access::Prefix,
        _ => Access::Other,
    }
}

fn prefix_permission(name: &str) -> Permission {
    permission(Type::Readwrite, &KeyRange::prefix(format!("/{name}/")))
}

/// Adds what is missing of the tenant's role and user. The user gets its role last.
async fn grant_access(connection: &mut Connection, fence: &Fence, name: &str) -> Result<(), Failure> {
    let rights = read_rights(connection).await?;
    if rights.role(name).is_none() {
        call!(connection.role_add(fence.request(pb::AuthRoleAddRequest { name: name.into() })));
    }
    let request =
        pb::AuthRoleGrantPermissionRequest { name: name.into(), perm: Some(prefix_permission(name)) };
    call!(connection.role_grant_permission(fence.request(request)));

    if rights.user(name).is_none() {
        let options = Some(UserAddOptions { no_password: true });
        let request = pb::AuthUserAddRequest { name: name.into(), options, ..Default::default() };
        call!(connection.user_add(fence.request(request)));
    }
    let request = pb::AuthUserGrantRoleRequest { user: name.into(), role: name.into() };
    call!(connection.user_grant_role(fence.request(request)));
    Ok(())
}

fn find<'a>(rights: &'a Rights, name: &str) -> Result<&'a Tenant, Failure> {
    let tenant = rights.tenant(name.as_bytes());
    let help = "`pintle ctl tenant list` shows the tenants";
    tenant.ok_or_else(|| Failure::with_help(format!("there is no tenant {name}"), help))
}

async fn read_rights(connection: &mut Connection) -> Result<Rights, Failure> {
    Ok(Rights::new(get(connection).await?.state.unwrap_or_default()))
}

async fn value_of(connection: &mut Connection, key: Bytes) -> Result<Option<Bytes>, Failure> {
    Ok(read_key(connection, key).await?.map(|found| found.value))
}

async fn read_key(connection: &mut Connection, key: Bytes) -> Result<Option<KeyValue>, Failure> {
    let request = pb::RangeRequest { key, ..Default::default() };
    Ok(connection.call(async |member| member.kv.range(request).await).await?.kvs.pop())
}

async fn status(connection: &mut Connection) -> Result<pb::StatusResponse, Failure> {
    connection.call(async |member| member.maintenance.status(pb::StatusRequest {}).await).await
}

async fn get(connection: &mut Connection) -> Result<GetResponse, Failure> {
    let explain = |status: tonic::Status| match status.code() {
        tonic::Code::Unimplemented => tonic::Status::unimplemented("etcd has no tenants"),
        _ => status,
    };
    connection.call(async |member| member.tenants.get(GetRequest {}).await.map_err(explain)).await
}

async fn change(connection: &mut Connection, fence: &Fence, change: Change) -> Result<(), Failure> {
    let request = fence.request(ChangeRequest { change: Some(change) });
    connection.call(async |member| member.tenants.change(request).await).await.map(drop)
}

/// The first keys of a tenant, or those after a key.
async fn page(
    connection: &mut Connection,
    name: &str,
    after: Option<Bytes>,
) -> Result<pb::RangeResponse, Failure> {
    let Permission { key, range_end, .. } = prefix_permission(name);
    let key = after.as_deref().map_or(key, successor);
    let request = pb::RangeRequest { key, range_end, limit: STEP_KEYS as i64, ..Default::default() };
    connection.call(async |member| member.kv.range(request).await).await
}

fn successor(key: &[u8]) -> Bytes {
    [key, b"\0"].concat().into()
}
