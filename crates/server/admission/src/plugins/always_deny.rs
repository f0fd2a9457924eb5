//! AlwaysDeny: rejects all writes and connections, except the writes that the server needs to start.

use crate::{Attributes, Lister, Mutates, Rejection};
use pintle_meta::Value;

/// For tests of clients. Upstream: deny.alwaysDeny
#[derive(Debug)]
pub(crate) struct AlwaysDeny;

impl Mutates for AlwaysDeny {
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        _: &dyn Lister,
    ) -> Result<(), Rejection> {
        // Without its own objects, the server would never be ready.
        if attributes.is_loopback {
            Ok(())
        } else {
            Err(attributes.forbid(object, "admission control is denying all modifications"))
        }
    }
}
