//! How much the storage cluster can still store. A write needs room on a majority, so no single member can tell.

use super::status;
use crate::ctl::cluster::{Cluster, Connection, WithoutQuorum};
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_storage::etcd::messages::txn_request;
use pintle_storage::{Error, Op, Txn};
use tonic::Response;

/// The bytes that a majority of the members has free. It is `u64::MAX` if there is no limit, or no member tells it.
pub(super) async fn free_bytes(cluster: &Cluster, connection: &mut Connection) -> Result<u64, Failure> {
    if !accepts_puts(connection).await? {
        return Ok(0);
    }

    let mut free = Vec::new();
    for address in cluster.targets(true, WithoutQuorum::Fail).await?.addresses {
        let asked = async { status(&mut cluster.connect(&address).await.map_err(failed)?).await };
        match asked.await {
            Ok(status) if status.db_size_quota == 0 => free.push(u64::MAX),
            Ok(status) => free.push((status.db_size_quota - status.db_size_in_use).max(0).cast_unsigned()),
            Err(error) => errln!("warning: the free space of {address} is unknown: {error}"),
        }
    }
    free.sort_by(|left, right| right.cmp(left));
    Ok(free.get(free.len() / 2).copied().unwrap_or(u64::MAX))
}

/// A full storage rejects a transaction with a put in any branch. This one is in the branch that never runs.
async fn accepts_puts(connection: &mut Connection) -> Result<bool, Failure> {
    let request = txn_request(Txn::new().otherwise(Op::put("health", "")));
    let probe = async |member: &mut Connection| match member.kv.txn(request).await {
        Ok(_) => Ok(Response::new(true)),
        Err(status) if status.message().starts_with(&Error::NoSpace.to_string()) => Ok(Response::new(false)),
        Err(status) => Err(status),
    };
    connection.call(probe).await
}
