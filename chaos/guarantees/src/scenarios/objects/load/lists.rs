//! The client that lists.

use super::Pool;
use crate::client::{Client, Request};
use crate::scenarios::objects::object::{Selector, version_of};
use rand::Rng;

/// Number of pauses between two lists. Lists are the largest part of a history.
const PAUSES: usize = 4;

/// Number of pages after which a list is given up.
const MAX_PAGES: usize = 100;

pub(super) async fn list_at_random(mut client: Client, pool: &Pool) {
    loop {
        let past = pool.state.lock().newest_version;
        for _ in 0..PAUSES {
            if !client.pause().await {
                return;
            }
        }
        let newest = pool.state.lock().newest_version;

        let first = Request::get(&pool.collection);
        let first = match client.random.random_range(0..10) {
            0 | 1 if past > 0 => at_version(first, past, "Exact"),
            2 if newest > 0 => at_version(first, newest, "Exact"),
            3 | 4 => at_version(first, newest, "NotOlderThan"),
            5 => first.with_parameter("resourceVersion", "0"),
            _ => first,
        };
        let selector =
            if client.random.random() { pool.random_selector(&mut client) } else { Selector::default() };

        list(&mut client, pool, first, &selector).await;
    }
}

fn at_version(request: Request, version: u64, matching: &str) -> Request {
    request
        .with_parameter("resourceVersion", &version.to_string())
        .with_parameter("resourceVersionMatch", matching)
}

/// Lists at once or in pages, each from a random server. Returns the resourceVersion if all pages were read.
pub(super) async fn list(
    client: &mut Client,
    pool: &Pool,
    first: Request,
    selector: &Selector,
) -> Option<u64> {
    let limit: u32 = if client.random.random() { client.random.random_range(2..6) } else { 0 };
    let mut request = first;

    for _ in 0..MAX_PAGES {
        let call = client.send(selector.add_to(request).with_parameter("limit", &limit.to_string())).await;
        if !call.is_acknowledged() {
            return None;
        }

        let page = call.response();
        match page["metadata"]["continue"].as_str() {
            None | Some("") => return version_of(&page),
            Some(token) => request = Request::get(&pool.collection).with_parameter("continue", token),
        }
        // Writes between two pages must not show.
        client.pause().await;
    }
    None
}
