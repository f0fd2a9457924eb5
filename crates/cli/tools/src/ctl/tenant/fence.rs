//! Stops a command that a later restore or removal of its tenant has overtaken, for example after Ctrl-Z.

use crate::ctl::cluster::Connection;
use pintle_command::failure::Failure;
use pintle_raftstore::node::tenants::{CONDITION_METADATA, closed_key};
use pintle_storage::etcd::messages::txn_request;
use pintle_storage::{Compare, Revision, Txn};
use prost::Message;
use tonic::Request;
use tonic::metadata::MetadataValue;

/// The condition of each change that a command makes.
pub(super) struct Fence(Compare);

impl Fence {
    /// Holds while no command has closed the tenant.
    pub(super) fn while_open(name: &str) -> Fence {
        Fence(Compare::absent(closed_key(name)))
    }

    /// Holds until another command closes the tenant, or this one opens it.
    pub(super) fn while_closed_at(name: &str, revision: Revision) -> Fence {
        Fence(Compare::unchanged(closed_key(name), revision))
    }

    /// Runs a transaction if the condition holds.
    pub(super) async fn write(&self, connection: &mut Connection, txn: Txn) -> Result<(), Failure> {
        let request = txn_request(txn.when(self.0.clone()));
        if connection.call(async |member| member.kv.txn(request).await).await?.succeeded {
            return Ok(());
        }
        Err(Failure::with_help(
            "a later restore or removal of this tenant has taken over",
            "wait for that command, and then check `pintle ctl tenant list`",
        ))
    }

    /// A change of a user, a role or a tenant, which the member makes only if the condition holds.
    pub(super) fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        for compare in txn_request(Txn::new().when(self.0.clone())).compare {
            let encoded = MetadataValue::from_bytes(&compare.encode_to_vec());
            request.metadata_mut().insert_bin(CONDITION_METADATA, encoded);
        }
        request
    }
}
