//! The client that lists.

use super::pool::{Pool, selects_many};
use crate::client::{Client, Request};
use crate::error::Error;
use crate::metadata::version_of;
use crate::scenarios::objects::selector::Selector;
use rand::Rng;
use rand::seq::IndexedRandom;

/// Number of pauses between two lists. Lists are the largest part of a history.
const PAUSES: usize = 4;

/// Number of pages after which a list is given up.
const MAX_PAGES: usize = 100;

pub(super) async fn list_at_random(mut client: Client, pool: &Pool) {
    loop {
        let past = pool.newest_version();
        for _ in 0..PAUSES {
            if !client.pause().await {
                return;
            }
        }
        let newest = pool.newest_version();

        let selector = if client.options().has_all_selectors && client.random.random() {
            pool.all_selectors().choose(&mut client.random).cloned().unwrap_or_default()
        } else if client.random.random() {
            pool.random_selector(&mut client)
        } else {
            Selector::default()
        };
        let selector = pool.affordable(&mut client, &selector);

        let first = Request::get(pool.path_for(&mut client, &selector));
        let first = match client.random.random_range(0..10) {
            0 | 1 if past > 0 => at_version(first, past, "Exact"),
            2 if newest > 0 => at_version(first, newest, "Exact"),
            3 | 4 => at_version(first, newest, "NotOlderThan"),
            5 => first.with_parameter("resourceVersion", "0"),
            _ => first,
        };

        list(&mut client, pool, first, &selector).await;
    }
}

/// Lists all objects through all faults.
pub(super) async fn list_final_state(client: &mut Client, pool: &Pool) -> Result<(), Error> {
    let collection = pool.served_endpoint().collection();

    while list(client, pool, Request::get(&collection), &Selector::default()).await.is_none() {
        if client.is_out_of_time() {
            return Err(Error::Timeout(format!("a list of {collection}")));
        }
        client.back_off().await;
    }
    Ok(())
}

fn at_version(request: Request, version: u64, matching: &str) -> Request {
    request
        .with_parameter("resourceVersion", &version.to_string())
        .with_parameter("resourceVersionMatch", matching)
}

/// Lists at once or in pages, each from a random server and in a random encoding. Returns the resourceVersion
/// if all pages were read.
pub(super) async fn list(
    client: &mut Client,
    pool: &Pool,
    first: Request,
    selector: &Selector,
) -> Option<u64> {
    let scale = if selects_many(selector) { 1 + client.options().resting_objects / 20 } else { 1 };
    let limit = if client.random.random() { scale * client.random.random_range(2..6) } else { 0 };
    let mut request = first;

    for _ in 0..MAX_PAGES {
        let call =
            pool.send(client, selector.add_to(request).with_parameter("limit", &limit.to_string())).await;
        if !call.is_acknowledged() {
            return None;
        }

        let page = call.response();
        match page["metadata"]["continue"].as_str() {
            None | Some("") => return version_of(&page),
            Some(token) => request = Request::get(call.path()).with_parameter("continue", token),
        }
        // Writes between two pages must not show.
        client.pause().await;
    }
    None
}
