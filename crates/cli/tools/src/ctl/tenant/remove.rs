//! `tenant remove`.

use super::closed::Closed;
use super::fence::{Fence, LastCommand};
use super::owner::Owner;
use super::{PROGRESS, change, find, page, read_rights, value_of};
use crate::ctl::auth::call;
use crate::ctl::cluster::{Cluster, Connection};
use crate::ctl::print::outln;
use crate::ctl::prompt;
use pintle_command::failure::Failure;
use pintle_command::terminal::progress_bar;
use pintle_raftstore::node::tenants::closed_key;
use pintle_raftstore::state_machine::auth::lease_ids;
use pintle_storage::{Op, Txn};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::pintle::tenants::change_request::Change;

pub(super) async fn run(cluster: &Cluster, name: &str, is_confirmed: bool) -> Result<(), Failure> {
    let mut connection = cluster.connect_any().await?;
    let last_command = LastCommand::read(&mut connection, name).await?;
    let owner = Owner::of(&mut connection, name).await?;
    if value_of(&mut connection, closed_key(name)).await?.is_none() {
        find(&read_rights(&mut connection).await?, name)?;
    }
    let count = page(&mut connection, name, None).await?.count;
    let plan =
        format!("This deletes the tenant {name}: its user, its role, and {count} keys below /{name}/.");
    prompt::confirm(&plan, name, is_confirmed)?;

    // The token of a login may have expired during the question.
    let mut connection = cluster.connect_any().await?;
    let command = format!("tenant remove {name}");
    let closed = Closed::close(&mut connection, name, last_command, owner, command).await?;
    let fence = &closed.fence;
    let rights = read_rights(&mut connection).await?;
    if rights.user(name).is_some() {
        call!(connection.user_delete(fence.request(pb::AuthUserDeleteRequest { name: name.into() })));
    }
    if rights.role(name).is_some() {
        call!(connection.role_delete(fence.request(pb::AuthRoleDeleteRequest { role: name.into() })));
    }

    delete_keys(&mut connection, fence, name, count.cast_unsigned()).await?;
    revoke_leases(&mut connection, fence, name).await?;
    // The member hides the revisions before this change, which must include the deletions.
    change(&mut connection, fence, Change::Delete(name.into())).await?;
    closed.finish(&mut connection).await?;

    outln!("Tenant {name} removed. `pintle ctl tenant restore` brings it back.");
    Ok(())
}

async fn delete_keys(
    connection: &mut Connection,
    fence: &Fence,
    name: &str,
    count: u64,
) -> Result<(), Failure> {
    let bar = progress_bar(PROGRESS, "deleting", count);
    let mut after = None;
    loop {
        let kvs = page(connection, name, after).await?.kvs;
        let Some(last) = kvs.last() else { return Ok(()) };
        after = Some(last.key.clone());

        bar.inc(kvs.len() as u64);
        let deletions = kvs.into_iter().fold(Txn::new(), |txn, found| txn.then(Op::delete(found.key)));
        fence.write(connection, deletions).await?;
    }
}

/// They would count against the limit of the next tenant with this name. One that has keys is in use elsewhere, and stays.
async fn revoke_leases(connection: &mut Connection, fence: &Fence, name: &str) -> Result<(), Failure> {
    let mut leases = connection
        .call(async |member| member.lease.lease_leases(pb::LeaseLeasesRequest {}).await)
        .await?
        .leases;
    leases.retain(|lease| lease_ids(name).contains(&lease.id));

    let bar = progress_bar(PROGRESS, "revoking", leases.len() as u64);
    for pb::LeaseStatus { id } in leases {
        let request = pb::LeaseTimeToLiveRequest { id, keys: true };
        let lease = connection.call(async |member| member.lease.lease_time_to_live(request).await).await?;
        let revoke = async |member: &mut Connection| match member
            .lease
            .lease_revoke(fence.request(pb::LeaseRevokeRequest { id }))
            .await
        {
            // It has expired in the meantime.
            Err(status) if status.code() == tonic::Code::NotFound => {
                Ok(tonic::Response::new(Default::default()))
            }
            other => other,
        };
        if lease.keys.is_empty() {
            connection.call(revoke).await?;
        }
        bar.inc(1);
    }
    Ok(())
}
