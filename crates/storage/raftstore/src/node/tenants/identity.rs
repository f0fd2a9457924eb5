//! Tells the certificates of a tenant from those of a former tenant with its name.
//!
//! A tenant that reuses a name gets a random ID, and the first tenant with a name has none. A certificate belongs to the
//! tenant if both have the same ID, or if both have none. The ID is in the name of a key, so the check reads no disk.

use super::life_cycle::STATE_PREFIX;
use crate::node::auth::login::random_bytes;
use crate::node::{Node, Result};
use crate::state_machine::State;
use bytes::Bytes;
use pintle_storage::etcd::messages::txn_request;
use pintle_storage::{Op, Txn};
use std::sync::Arc;

/// A certificate names its tenant's ID in an organization that begins with this.
pub const ID_ORGANIZATION: &str = "pintle:tenant:";

/// Metadata of the response to `Tenants.Get`. Without it, the `pintle ctl` of 0.5 gives no tenant the name of a former one.
pub const CHECKS_IDS: &str = "pintle-checks-tenant-ids";

/// Below this prefix is one key that ends with the tenant's ID, or none. It stays after a removal, for a restore.
pub fn id_prefix(tenant: &str) -> Bytes {
    format!("{STATE_PREFIX}id/{tenant}/").into()
}

/// What the verified certificate of a client says. The default stands for a client without one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ClientCertificate {
    /// The Common Name, which is the name of its user.
    pub(crate) name: Arc<str>,
    tenant_id: Option<Bytes>,
}

impl ClientCertificate {
    pub(crate) fn new(common_name: &str, organizations: &[String]) -> ClientCertificate {
        let id = organizations.iter().find_map(|organization| organization.strip_prefix(ID_ORGANIZATION));
        ClientCertificate { name: common_name.into(), tenant_id: id.map(|id| id.to_owned().into()) }
    }
}

impl State {
    /// Whether a certificate has the name of a user without the role `root`, but belongs to another tenant with that name.
    pub(in crate::node) fn is_foreign(&self, certificate: &ClientCertificate) -> bool {
        matches!(self.rights.restrictions(&certificate.name), Ok(Some(_)))
            && self.names_below(id_prefix(&certificate.name)) != certificate.tenant_id.as_slice()
    }
}

impl Node {
    /// Gives a name a new ID, so that no earlier certificate has access.
    pub(super) async fn renew_tenant_id(&self, name: &str) -> Result<()> {
        let prefix = id_prefix(name);
        let key = |id: &[u8]| [&prefix[..], id].concat();
        let new = format!("{:016x}", u64::from_le_bytes(random_bytes()?));

        let former = self.store().with_state(|state| state.names_below(prefix.clone()));
        let deletions = former.iter().fold(Txn::new(), |txn, id| txn.then(Op::delete(key(id))));
        self.txn(txn_request(deletions.then(Op::put(key(new.as_bytes()), "")))).await.map(drop)
    }
}
