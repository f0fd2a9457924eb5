//! The decoded objects of one call of a webhook. They stay in memory for as long as the webhook takes, so the read that
//! starts the call pays for them.

use super::decode_original;
use crate::{no_memory_status, work_size};
use pintle_flowcontrol::memory::{Part, RequestMemory};
use pintle_meta::{Status, Value};
use pintle_schema::Resource;
use pintle_schema::resource::Version;
use std::sync::Arc;

/// Memory from which a call takes no further object, in bytes.
const CALL_BYTES_MAX: usize = 32 << 20;

pub(super) struct Originals {
    pub(super) objects: Vec<Value>,
    bytes: usize,
    payer: Option<Arc<RequestMemory>>,
}

impl Originals {
    pub(super) fn paid_by(payer: Option<Arc<RequestMemory>>) -> Originals {
        Originals { objects: Vec::new(), bytes: 0, payer }
    }

    /// Decodes an object that is stored in the version `from`.
    ///
    /// # Errors
    /// 429 if the payer has no room. 500 if the call is full, whose objects are then sent one at a time.
    pub(super) async fn add(
        &mut self,
        resource: &Resource,
        from: &Version,
        stored: &[u8],
    ) -> Result<(), Status> {
        if self.bytes > CALL_BYTES_MAX {
            return Err(Status::internal("the objects are too large for one call of the conversion webhook"));
        }

        let object = decode_original(resource, from, stored).await?;
        self.bytes += work_size::of_document(&object);
        if let Some(payer) = &self.payer {
            payer.try_reserve(Part::Objects, self.bytes).map_err(no_memory_status)?;
        }
        self.objects.push(object);
        Ok(())
    }
}

impl Drop for Originals {
    fn drop(&mut self) {
        if let Some(payer) = &self.payer {
            payer.set(Part::Objects, 0);
        }
    }
}
