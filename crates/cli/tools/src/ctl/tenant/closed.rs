//! A tenant that one command has closed, to replace or delete its keys.
//!
//! A later command takes it over, because the earlier one may have been interrupted. Each write compares the revision at which
//! its command closed the tenant. So the earlier command changes no further key, and can't open the tenant.

use super::owner::Owner;
use crate::ctl::cluster::Connection;
use bytes::Bytes;
use pintle_command::failure::Failure;
use pintle_raftstore::node::tenants::closed_key;
use pintle_storage::etcd::messages::txn_request;
use pintle_storage::{Compare, Op, Revision, Txn};
use pintle_wire::etcdserverpb::PutRequest;

pub(super) struct Closed {
    key: Bytes,
    revision: Revision,
}

impl Closed {
    /// `command` is the command line that completes the work after an interruption.
    ///
    /// # Errors
    /// If the name no longer belongs to `owner`. The tenant then stays as it was.
    pub(super) async fn close(
        connection: &mut Connection,
        name: &str,
        owner: Owner,
        command: String,
    ) -> Result<Closed, Failure> {
        let replaced = Failure::with_help(
            format!(
                "{name} or its user was added again since this command began, so it may have another owner; nothing was changed"
            ),
            "check `pintle ctl tenant list`, and repeat the command only if it is meant for that tenant",
        );
        if Owner::of(connection, name).await? != owner {
            return Err(replaced);
        }

        let key = closed_key(name);
        let request =
            PutRequest { key: key.clone(), value: command.into(), prev_kv: true, ..PutRequest::default() };
        let response = connection.call(async |member| member.kv.put(request).await).await?;
        let revision = Revision::new(response.header.unwrap_or_default().revision.cast_unsigned());
        let closed = Closed { key: key.clone(), revision };

        // No transaction can compare the owner, so it may have changed just before the put.
        if Owner::of(connection, name).await? == owner {
            return Ok(closed);
        }
        let undo = match response.prev_kv {
            Some(earlier_command) => Op::put(key, earlier_command.value),
            None => Op::delete(key),
        };
        closed.write(connection, Txn::new().then(undo)).await?;
        Err(replaced)
    }

    /// Runs a transaction, unless another command has taken over.
    pub(super) async fn write(&self, connection: &mut Connection, txn: Txn) -> Result<(), Failure> {
        let request = txn_request(txn.when(Compare::unchanged(self.key.clone(), self.revision)));
        if connection.call(async |member| member.kv.txn(request).await).await?.succeeded {
            return Ok(());
        }
        Err(Failure::with_help(
            "a later restore or removal of this tenant has taken over",
            "wait for that command, and then check `pintle ctl tenant list`",
        ))
    }

    /// Lets the members admit the tenant's user again, if that exists.
    pub(super) async fn finish(self, connection: &mut Connection) -> Result<(), Failure> {
        self.write(connection, Txn::new().then(Op::delete(self.key.clone()))).await
    }
}
