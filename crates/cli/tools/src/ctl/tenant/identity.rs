//! The ID of a tenant that reuses a name. Members accept only certificates with that ID, and choose it when the tenant is
//! added after a removal.

use super::fence::Fence;
use crate::ctl::cluster::{Cluster, Connection, WithoutQuorum};
use bytes::Bytes;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::node::tenants::{ID_ORGANIZATION, id_prefix};
use pintle_storage::{KeyRange, Op, Txn};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::pintle::tenants::GetRequest;

/// The organization that the tenant's certificates must have; `None` if it has no ID.
pub(super) async fn organization(connection: &mut Connection, name: &str) -> Result<Option<String>, Failure> {
    let key = id_keys(connection, name).await?.pop();
    Ok(key.map(|key| format!("{ID_ORGANIZATION}{}", String::from_utf8_lossy(&key[id_prefix(name).len()..]))))
}

/// Gives the name back to the certificates of an earlier moment. `archived` has the key of that moment's ID, if any.
pub(super) async fn restore(
    connection: &mut Connection,
    fence: &Fence,
    name: &str,
    archived: Vec<Bytes>,
) -> Result<(), Failure> {
    let later = id_keys(connection, name).await?.into_iter().filter(|key| !archived.contains(key));
    let deletions = later.fold(Txn::new(), |txn, key| txn.then(Op::delete(key)));
    fence.write(connection, archived.into_iter().fold(deletions, |txn, key| txn.then(Op::put(key, "")))).await
}

/// Fails unless each member has applied the removal of a former tenant, and so rejects its certificates. A linearizable
/// read shows that.
pub(super) async fn require_current_members(cluster: &Cluster, name: &str) -> Result<(), Failure> {
    let targets = cluster.targets(true, WithoutQuorum::Fail).await?;
    targets.require_all_voters()?;

    for address in &targets.addresses {
        let read = async |member: &mut Connection| member.tenants.get(GetRequest {}).await;
        let asked = async { cluster.connect(address).await.map_err(failed)?.call(read).await };
        if let Err(error) = asked.await {
            return Err(Failure::with_help(
                format!(
                    "{name} is the name of a former tenant, and {address} may accept its certificates: {error}"
                ),
                "choose another name, or wait until all members are healthy",
            ));
        }
    }
    Ok(())
}

async fn id_keys(connection: &mut Connection, name: &str) -> Result<Vec<Bytes>, Failure> {
    let (key, range_end) = KeyRange::prefix(id_prefix(name)).to_etcd();
    let request = pb::RangeRequest { key, range_end, ..Default::default() };
    let found = connection.call(async |member| member.kv.range(request).await).await?;
    Ok(found.kvs.into_iter().map(|kv| kv.key).collect())
}
