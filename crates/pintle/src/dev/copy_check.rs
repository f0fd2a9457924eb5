//! Decrypts and decodes each object of the copy of a cluster, which proves that its backup is readable.
//!
//! The server decodes a value only when a client asks for it, so its start shows nothing about the values.

use crate::stored_values::{Visitor, inspect_all, visit_pages};
use pintle_apiserver::{InspectedValue, ValueInspector, ValueRemark};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{printable, progress_bar};
use pintle_config::Config;
use pintle_storage::{KeyRange, RangeRequest, Storage};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

/// The most groups of unreadable values that are printed.
const GROUPS_SHOWN: usize = 20;

/// The result of the check.
#[derive(Default)]
struct Findings {
    objects: u64,
    /// The unreadable values, by their resource and the reason.
    unreadable: BTreeMap<(String, String), Group>,
}

struct Group {
    count: u64,
    first_key: String,
}

/// Reads all values, and returns the result as text for the user. Returns `None` if `stop` comes first.
pub(super) async fn run(
    config: Config,
    storage: Arc<dyn Storage>,
    stop: CancellationToken,
) -> Option<String> {
    // Decoding needs the large stack of the runtime's threads, and must not hold up a worker.
    let stopping = stop.clone();
    let reading = tokio::task::spawn_blocking(move || check(&config, &*storage, &stopping));
    match reading.await.map_err(failed).flatten() {
        _ if stop.is_cancelled() => None,
        Ok(findings) => Some(findings.text()),
        Err(error) => Some(format!("\nThe stored objects could not be checked: {error}\n")),
    }
}

fn check(config: &Config, storage: &dyn Storage, stop: &CancellationToken) -> Result<Findings, Failure> {
    let runtime = Handle::current();
    let range = |prefix: &str| RangeRequest::new(KeyRange::prefix(prefix.to_owned()));
    let mut inspector = runtime.block_on(ValueInspector::new(config, None)).map_err(failed)?;
    let total =
        runtime.block_on(storage.range(range(&config.storage_prefix).count_only())).map_err(failed)?.count;
    let bar = progress_bar("{msg:10} [{bar:40}] {pos}/{len} {eta}", "decoding", total);

    let mut findings = Findings::default();
    let read = |prefix: &str, visit: Visitor<'_>| visit_pages(storage, &runtime, range(prefix), stop, visit);
    let add = |key: &[u8], inspected: InspectedValue| {
        findings.add(key, inspected.resource, &inspected.remarks);
        bar.inc(1);
    };
    inspect_all(&mut inspector, &runtime, &config.storage_prefix, read, add).map_err(failed)?;
    Ok(findings)
}

impl Findings {
    fn add(&mut self, key: &[u8], resource: String, remarks: &[ValueRemark]) {
        if remarks.contains(&ValueRemark::ServerRecord) {
            return;
        }
        self.objects += 1;
        if let Some(reason) = remarks.iter().find_map(why_unreadable) {
            let first_key = String::from_utf8_lossy(key).into_owned();
            self.unreadable.entry((resource, reason)).or_insert(Group { count: 0, first_key }).count += 1;
        }
    }

    fn text(&self) -> String {
        if self.unreadable.is_empty() {
            return format!("\nAll {} stored objects can be read.\n", self.objects);
        }

        let unreadable: u64 = self.unreadable.values().map(|group| group.count).sum();
        let mut text = format!("\n{unreadable} of {} stored objects can't be read:\n", self.objects);
        for ((resource, reason), Group { count, first_key }) in self.unreadable.iter().take(GROUPS_SHOWN) {
            text += &printable(&format!("{count:9} {resource}, such as {first_key}: {reason}"));
            text += "\n";
        }
        if self.unreadable.len() > GROUPS_SHOWN {
            text += &format!("          and {} more groups\n", self.unreadable.len() - GROUPS_SHOWN);
        }
        text
    }
}

fn why_unreadable(remark: &ValueRemark) -> Option<String> {
    match remark {
        ValueRemark::Undecryptable(key) => Some(format!("it can't be decrypted; it was written with {key}")),
        ValueRemark::Undecodable(reason) => Some(reason.clone()),
        ValueRemark::NoResource => Some("no built-in resource or readable CRD has this key".to_owned()),
        _ => None,
    }
}
