//! A tenant that one command has closed, to replace or delete its keys.
//!
//! A later command takes it over, because the earlier one may have been interrupted. The earlier one then fails at its
//! [`Fence`], so it changes nothing more, and can't open the tenant.

use super::fence::Fence;
use super::owner::Owner;
use super::{change, find, read_rights};
use crate::ctl::cluster::Connection;
use bytes::Bytes;
use pintle_command::failure::Failure;
use pintle_raftstore::node::tenants::closed_key;
use pintle_storage::{Op, Revision, Txn};
use pintle_wire::etcdserverpb::PutRequest;
use pintle_wire::pintle::tenants::change_request::Change;

pub(super) struct Closed {
    key: Bytes,
    pub(super) fence: Fence,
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
        let fence = Fence::while_closed_at(name, revision);

        // No transaction can compare the owner, so it may have changed just before the put.
        if Owner::of(connection, name).await? != owner {
            let undo = match response.prev_kv {
                Some(earlier_command) => Op::put(key, earlier_command.value),
                None => Op::delete(key),
            };
            fence.write(connection, Txn::new().then(undo)).await?;
            return Err(replaced);
        }

        // Members check open watches again at each change of the rights. This one ends the watches of the closed keys.
        if let Ok(tenant) = find(&read_rights(connection).await?, name) {
            change(connection, &fence, Change::Put(tenant.clone())).await?;
        }
        Ok(Closed { key, fence })
    }

    /// Lets the members admit the tenant's user again, if that exists.
    pub(super) async fn finish(self, connection: &mut Connection) -> Result<(), Failure> {
        self.fence.write(connection, Txn::new().then(Op::delete(self.key))).await
    }
}
