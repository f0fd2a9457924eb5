//! Concurrent clients that record their observations.

mod compaction;
mod holders;
mod outages;
mod readers;
mod slow;
mod watcher;
mod workload;

pub(crate) use compaction::{compact, compactable};
pub(crate) use holders::Holders;
pub(crate) use outages::Outages;
pub(crate) use readers::Readers;
pub(crate) use slow::SlowWatchers;
pub(crate) use watcher::{Watched, Watcher};
pub(crate) use workload::{Rejections, Workload, is_full, put_until_acknowledged};
