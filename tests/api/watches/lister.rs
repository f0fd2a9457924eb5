//! Clients that list, with each kind of `resourceVersion` and `resourceVersionMatch`.

use super::client::{Client, ONLY_METADATA, World, item, revision};
use super::interest::Interest;
use super::record::{ListResult, Listed, RequestedVersion};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// Maximum distance of a requested revision from the newest one.
const BACK: u64 = 60;

/// Lists until the goal is set; returns all lists. Some are in pages, once `pages` is cancelled.
pub(crate) async fn list(
    world: Arc<World>,
    seed: u64,
    goal: watch::Receiver<Option<u64>>,
    pages: CancellationToken,
) -> Vec<Listed> {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut client = Client::new(&world);
    let mut listed = Vec::new();
    let interests = Interest::all();
    let pause = Duration::from_millis(if pintle_skip::is_long_run() { 10 } else { 50 });

    while goal.borrow().is_none() {
        if rng.random_ratio(1, 10) {
            client.leave();
        }

        let interest = interests.choose(&mut rng).unwrap();
        let acknowledged = world.acknowledged.load(Ordering::SeqCst);
        let back = acknowledged.saturating_sub(rng.random_range(0..BACK)).max(1);
        let requested = match rng.random_range(0..4) {
            0 => RequestedVersion::Newest { acknowledged },
            1 => RequestedVersion::Any,
            2 => RequestedVersion::NotOlderThan(back),
            _ => RequestedVersion::Exact(back),
        };

        let is_paged = rng.random_bool(0.5) && pages.is_cancelled();
        let page = if is_paged { Some(rng.random_range(1..6)) } else { None };
        listed.extend(fetch_list(&mut client, interest, requested, page).await);
        sleep(pause).await;
    }
    listed
}

/// Fetches one list, in pages of `page` objects. A status other than 200 and 410 is a fault and returns
/// `None`.
pub(crate) async fn fetch_list(
    client: &mut Client,
    interest: &Interest,
    requested: RequestedVersion,
    page: Option<usize>,
) -> Option<Listed> {
    let mut base = interest.path();
    if interest.metadata {
        base.push_str(ONLY_METADATA);
    }
    if let Some(page) = page {
        base.push_str(&format!("&limit={page}"));
    }

    let mut path = format!("{base}{}", requested.query());
    let mut revisions = Vec::new();
    let mut items = Vec::new();
    let listed = |response| Some(Listed { interest: interest.clone(), requested, response });
    loop {
        let (status, list) = client.read(&path).await;
        match status {
            200 => {}
            410 => {
                let requested_revision =
                    if let RequestedVersion::Exact(exact) = requested { exact } else { 0 };
                return listed(ListResult::Gone(revisions.first().copied().unwrap_or(requested_revision)));
            }
            _ => {
                client.world.fault(format!("GET {path}: {status} {}", list.text_at(&["message"])));
                return None;
            }
        }

        revisions.push(revision(&list));
        items.extend(list["items"].as_list().into_iter().flatten().map(item));
        match list.text_at(&["metadata", "continue"]) {
            "" => return listed(ListResult::Items { revisions, items }),
            token => path = format!("{base}&continue={token}"),
        }
    }
}

impl RequestedVersion {
    fn query(self) -> String {
        match self {
            RequestedVersion::Newest { .. } => String::new(),
            RequestedVersion::Any => "&resourceVersion=0".to_owned(),
            RequestedVersion::NotOlderThan(revision) => {
                format!("&resourceVersion={revision}&resourceVersionMatch=NotOlderThan")
            }
            RequestedVersion::Exact(revision) => {
                format!("&resourceVersion={revision}&resourceVersionMatch=Exact")
            }
        }
    }
}
