//! Limits on the number of objects that are in another storage cluster than their quotas.
//!
//! Their quotas are charged before they are stored, and a controller that counts in between takes the charge
//! back. So `status.used` may be too low, and the commit also checks the number of objects in storage.

use super::{QuotaCharge, QuotaReservation};
use pintle_catalog::amounts::quantities;
use pintle_catalog::fields::set_at;
use pintle_catalog::quota;
use pintle_meta::{Status, Value};

/// The quotas that limit the number of objects of one resource in a namespace.
#[derive(Debug)]
pub struct CountLimits<'a> {
    charge: &'a QuotaCharge,
    quotas: Vec<Value>,
}

impl QuotaCharge {
    /// Whether quotas only limit the number of such objects, and not what they request.
    pub fn only_counts(&self) -> bool {
        self.change.evaluator.only_counts()
    }

    /// Serializes the creates of this resource in the namespace, until the guard is dropped. In parallel, all
    /// but one would have to count again.
    pub async fn lock_creates(&self) -> impl Send + use<> {
        // No namespace has a slash in its name.
        let queue = format!("{}/{}", self.namespace, self.resource);
        self.quotas.queue(&queue.into()).lock_owned().await
    }
}

impl<'a> QuotaReservation<'a> {
    /// Limits of the quotas that are charged; `None` if there are none, or if they limit more than a number.
    pub fn count_limits(&self) -> Option<CountLimits<'a>> {
        if self.charged.is_empty() || !self.charge.only_counts() {
            return None;
        }
        let quotas = self.charged.iter().map(|(_, quota)| quota.clone()).collect();
        Some(CountLimits { charge: self.charge, quotas })
    }
}

impl CountLimits<'_> {
    /// Checks that there is room for one more object beside `stored` ones.
    ///
    /// # Errors
    /// 403, as if the status of the quotas had this usage.
    pub fn check(&self, stored: u64) -> Result<(), Status> {
        let QuotaCharge { quotas: plugin, change, .. } = self.charge;
        let schema = &plugin.cached.resource().versions[0].schema;
        let stored = i64::try_from(stored).unwrap_or(i64::MAX);

        let mut recounted = self.quotas.clone();
        for object in &mut recounted {
            let mut used = quantities(&object["status"]["used"]);
            for (_, amount) in used.iter_mut().filter(|(name, _)| change.evaluator.measures(name)) {
                *amount = quota::count(stored);
            }
            set_at(schema, object, &["status", "used"], quota::to_document(&used));
        }

        let recounted: Vec<&Value> = recounted.iter().collect();
        change.charge(&recounted, &[]).map_err(|error| self.charge.rejection(error))?;
        Ok(())
    }
}
