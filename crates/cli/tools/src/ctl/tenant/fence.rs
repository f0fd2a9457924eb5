//! Keeps the commands for one tenant apart. A command may wait for hours at any step, for example after Ctrl-Z.
//!
//! Each command reads the tenant's [command key](command_key) before anything else, and writes that key before its first
//! change. Each write has the condition that no other command has written the key since. So an overtaken command fails.

use super::read_key;
use crate::ctl::cluster::Connection;
use bytes::Bytes;
use pintle_command::failure::Failure;
use pintle_raftstore::node::tenants::{CONDITION_METADATA, command_key};
use pintle_storage::etcd::messages::txn_request;
use pintle_storage::{Compare, Op, Revision, Txn};
use prost::Message;
use tonic::Request;
use tonic::metadata::MetadataValue;

/// The command key as a command has found it before it made its plan.
pub(super) struct LastCommand(Fence);

impl LastCommand {
    pub(super) async fn read(connection: &mut Connection, name: &str) -> Result<LastCommand, Failure> {
        let key = command_key(name);
        let found = read_key(connection, key.clone()).await?;
        let revision = Revision::new(found.map_or(0, |found| found.mod_revision.cast_unsigned()));
        Ok(LastCommand(Fence { key, revision }))
    }

    /// Stops all earlier commands, and runs `txn` in the same revision.
    ///
    /// # Errors
    /// If another command has done so since this one read the key.
    pub(super) async fn take_over(self, connection: &mut Connection, txn: Txn) -> Result<Fence, Failure> {
        let key = self.0.key.clone();
        let revision = self.0.run(connection, txn.then(Op::put(key.clone(), ""))).await?;
        Ok(Fence { key, revision })
    }
}

/// The condition of each change that a command makes. It holds until another command takes over.
pub(super) struct Fence {
    key: Bytes,
    revision: Revision,
}

impl Fence {
    /// Runs a transaction if the condition holds.
    pub(super) async fn write(&self, connection: &mut Connection, txn: Txn) -> Result<(), Failure> {
        self.run(connection, txn).await.map(drop)
    }

    /// A change of a user, a role, a tenant or a lease, which the member makes only if the condition holds.
    pub(super) fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        for compare in txn_request(Txn::new().when(self.condition())).compare {
            let encoded = MetadataValue::from_bytes(&compare.encode_to_vec());
            request.metadata_mut().insert_bin(CONDITION_METADATA, encoded);
        }
        request
    }

    async fn run(&self, connection: &mut Connection, txn: Txn) -> Result<Revision, Failure> {
        let request = txn_request(txn.when(self.condition()));
        let response = connection.call(async |member| member.kv.txn(request).await).await?;
        if !response.succeeded {
            return Err(Failure::with_help(
                "another command has taken over this tenant",
                "wait for that command, and then check `pintle ctl tenant list`",
            ));
        }
        Ok(Revision::new(response.header.unwrap_or_default().revision.cast_unsigned()))
    }

    fn condition(&self) -> Compare {
        Compare::unchanged(self.key.clone(), self.revision)
    }
}
