//! Tells apart the tenants that have had one name. A command can wait at its question for hours, and must then not act on
//! a new tenant that has got the name in the meantime.

use super::{read_rights, value_of};
use crate::ctl::cluster::Connection;
use pintle_command::failure::{Failure, failed};
use pintle_raftstore::node::tenants::removed_key;
use pintle_wire::pintle::tenants::Tenant;
use prost::Message;

/// The tenant that has a name, or that had it last.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Owner {
    /// `None` if neither a tenant nor the record of a removal has the name.
    created_revision: Option<u64>,
}

impl Owner {
    /// A command reads this before the keys and the rights on which it bases its plan.
    pub(super) async fn of(connection: &mut Connection, name: &str) -> Result<Owner, Failure> {
        let tenant = match read_rights(connection).await?.tenant(name.as_bytes()) {
            Some(tenant) => Some(tenant.clone()),
            None => removed_tenant(connection, name).await?,
        };
        Ok(Owner { created_revision: tenant.map(|tenant| tenant.created_revision) })
    }
}

/// The tenant as it was before its removal.
pub(super) async fn removed_tenant(
    connection: &mut Connection,
    name: &str,
) -> Result<Option<Tenant>, Failure> {
    let record = value_of(connection, removed_key(name)).await?.filter(|encoded| !encoded.is_empty());
    record.map(Tenant::decode).transpose().map_err(failed)
}
