//! What a member enforces for tenants. docs/operations/tenants.md describes it for operators.
//!
//! Members remove compacted values at different times, so they don't agree on the size of a tenant's history. That is
//! why limits are checked before a write is proposed, as the quota of the cluster is, and never when it is applied.

mod hidden_history;
mod identity;
mod life_cycle;
mod limit;
mod reads;
mod writes;

pub(crate) use identity::ClientCertificate;
pub use identity::{CHECKS_IDS, ID_ORGANIZATION, id_prefix};
pub use life_cycle::{CONDITION_METADATA, closed_key, command_key, removed_key};
pub(super) use life_cycle::{STATE_PREFIX, UnknownClients};
pub use limit::Limit;
pub(super) use writes::WriteAccount;
