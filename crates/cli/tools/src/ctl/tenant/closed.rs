//! A tenant that one command has closed, to replace or delete its keys.
//!
//! A later command takes it over, because the earlier one may have been interrupted. Each write compares the revision at which
//! its command closed the tenant. So the earlier command changes no further key, and can't open the tenant.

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
    pub(super) async fn close(
        connection: &mut Connection,
        name: &str,
        command: String,
    ) -> Result<Closed, Failure> {
        let key = closed_key(name);
        let request = PutRequest { key: key.clone(), value: command.into(), ..PutRequest::default() };
        let response = connection.call(async |member| member.kv.put(request).await).await?;
        Ok(Closed {
            key,
            revision: Revision::new(response.header.unwrap_or_default().revision.cast_unsigned()),
        })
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
