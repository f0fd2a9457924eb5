//! A tenant that one command has closed, to replace or delete its keys.
//!
//! A later command takes it over, because the earlier one may have been interrupted. The earlier one then fails at its
//! [`Fence`], so it changes nothing more, and can't open the tenant.

use super::fence::{Fence, LastCommand};
use super::owner::Owner;
use super::{change, find, read_rights, value_of};
use crate::ctl::cluster::Connection;
use bytes::Bytes;
use pintle_command::failure::Failure;
use pintle_raftstore::node::tenants::closed_key;
use pintle_storage::{Op, Txn};
use pintle_wire::pintle::tenants::change_request::Change;

pub(super) struct Closed {
    key: Bytes,
    pub(super) fence: Fence,
}

impl Closed {
    /// `command` is the command line that completes the work after an interruption.
    ///
    /// # Errors
    /// If another command has begun after `last_command`, or the name no longer belongs to `owner`. The tenant then stays as it was.
    pub(super) async fn close(
        connection: &mut Connection,
        name: &str,
        last_command: LastCommand,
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
        let interrupted_command = value_of(connection, key.clone()).await?;
        let fence =
            last_command.take_over(connection, Txn::new().then(Op::put(key.clone(), command))).await?;

        // Kamaji and the ctl of 0.3 don't write the command key, and may have changed the owner just before the put.
        if Owner::of(connection, name).await? != owner {
            let undo = match interrupted_command {
                Some(command) => Op::put(key, command),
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
