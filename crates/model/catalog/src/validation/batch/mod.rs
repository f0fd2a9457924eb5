//! Validation of batch.

mod cron_job;
mod job;

use pintle_schema::Validation;

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "CronJob" => Box::new(cron_job::CronJob),
        "Job" => Box::new(job::Job),
        _ => return None,
    })
}
