//! The ID of a tenant that reuses a name. Members accept only certificates with that ID, and choose it when the tenant is
//! added after a removal.

use super::fence::Fence;
use crate::ctl::cluster::{Cluster, Connection, WithoutQuorum};
use bytes::Bytes;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::node::tenants::{CHECKS_IDS, ID_ORGANIZATION, id_prefix};
use pintle_storage::{KeyRange, Op, Txn};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::pintle::tenants::GetRequest;
use tonic::Response;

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

/// Fails unless each member rejects the certificates of a former tenant. The reads are linearizable, so each member has
/// then also applied the removal.
pub(super) async fn require_checking_members(cluster: &Cluster, name: &str) -> Result<(), Failure> {
    let targets = cluster.targets(true, WithoutQuorum::Fail).await?;
    targets.require_all_voters()?;

    for address in &targets.addresses {
        let ask = async |member: &mut Connection| {
            let response = member.tenants.get(GetRequest {}).await?;
            Ok(Response::new(response.metadata().contains_key(CHECKS_IDS)))
        };
        let asked = async { cluster.connect(address).await.map_err(failed)?.call(ask).await };
        let problem = match asked.await {
            Ok(true) => continue,
            Ok(false) => format!("{address} is of an earlier release, and would accept its certificates"),
            Err(error) => format!("{address} may accept its certificates: {error}"),
        };
        return Err(Failure::with_help(
            format!("{name} is the name of a former tenant, and {problem}"),
            "choose another name, or wait until all members are upgraded and healthy",
        ));
    }
    Ok(())
}

async fn id_keys(connection: &mut Connection, name: &str) -> Result<Vec<Bytes>, Failure> {
    let (key, range_end) = KeyRange::prefix(id_prefix(name)).to_etcd();
    let request = pb::RangeRequest { key, range_end, ..Default::default() };
    let found = connection.call(async |member| member.kv.range(request).await).await?;
    Ok(found.kvs.into_iter().map(|kv| kv.key).collect())
}
