//! The client that creates the many objects which seldom change, and then changes one at a time.
//!
//! They have a color of their own, so that most selectors find a few objects among them.

use super::pool::{Pool, random_color};
use super::writes::random_request;
use crate::client::{Client, Request};
use crate::scenarios::objects::object::{Object, RESTING_COLOR, resting_name};
use futures_util::future::join_all;
use rand::Rng;

/// Number of creates between two pauses.
const CREATORS: usize = 8;

/// Number of nodes over which the Pods are spread.
const NODES: usize = 100;

pub(super) async fn run(mut client: Client, pool: &Pool) {
    let count = client.options().resting_objects;
    if count == 0 {
        return;
    }

    let mut missing: Vec<usize> = (0..count).collect();
    while !missing.is_empty() && client.pause().await {
        let batch = missing.split_off(missing.len().saturating_sub(CREATORS));
        let failed = join_all(batch.into_iter().map(|index| create(client.fork(), pool, index))).await;
        missing.extend(failed.into_iter().flatten());
    }

    while client.pause().await {
        let name = resting_name(client.random.random_range(0..count));
        change(&mut client, pool, name).await;
    }
}

/// Returns the index if the object may still be missing.
async fn create(mut client: Client, pool: &Pool, index: usize) -> Option<usize> {
    let draft = pool.draft(&mut client, resting_name(index), RESTING_COLOR);
    let call = pool.send(&mut client, draft.create_on(&pool.node(index % NODES))).await;

    if call.is_acknowledged() || call.code() == Some(409) {
        return None;
    }
    client.back_off().await;
    Some(index)
}

/// Treats the object like a busy one, and lets it rest again.
async fn change(client: &mut Client, pool: &Pool, name: String) {
    let color = random_color(client);
    let draft = pool.draft(client, name.clone(), color);
    let found = pool.send(client, Request::get(draft.path())).await;

    let request = random_request(client, pool, draft, Object::parse(pool.kind, &found.response()));
    pool.send(client, request).await;
    client.pause().await;

    let draft = pool.draft(client, name, RESTING_COLOR);
    pool.send(client, draft.apply()).await;
}
