//! Strategies of the batch group.

mod cron_job;
mod job;

pub(super) use cron_job::CronJob;
pub(super) use job::Job;

use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    Some(match kind {
        "CronJob" => Box::new(CronJob::default()),
        "Job" => Box::new(Job::default()),
        _ => return None,
    })
}
