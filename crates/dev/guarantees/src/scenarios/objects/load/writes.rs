//! The clients that write and get single objects, and delete collections.

use super::pool::{Pool, random_color};
use crate::client::{Client, Request};
use crate::scenarios::objects::draft::Draft;
use crate::scenarios::objects::kind::Kind;
use crate::scenarios::objects::object::{Object, PHASES, RESTING_COLOR, is_resting, resting_name};
use futures_util::future::join_all;
use rand::Rng;
use serde_json::{Value, json};

/// Number of creates of resting objects between two pauses.
const CREATORS: usize = 8;

/// Number of nodes over which the resting Pods are spread.
const NODES: usize = 100;

/// Sends requests to one server.
pub(super) async fn write(mut client: Client, pool: &Pool, server: usize) {
    while client.pause().await {
        let name = pool.random_name(&mut client);
        send_random_request(&mut client, pool, name, server).await;
    }
}

/// Sends several requests for one object at once. Independent clients seldom overlap on a fast cluster.
pub(super) async fn race(mut clients: Vec<Client>, pool: &Pool) {
    loop {
        for client in &mut clients {
            if !client.pause().await {
                return;
            }
        }

        let name = pool.random_name(&mut clients[0]);
        let requests = clients.iter_mut().map(|client| {
            let servers = client.servers();
            let server = client.random.random_range(0..servers);
            send_random_request(client, pool, name.clone(), server)
        });
        join_all(requests).await;
    }
}

/// Deletes the objects of past rounds, and about once in a round some of those that the others are writing.
pub(super) async fn sweep(mut client: Client, pool: &Pool) {
    let delete = |selector: String| {
        Request::delete(pool.served_endpoint().collection(), Value::Null)
            .with_parameter("labelSelector", &selector)
    };
    let mut swept = 0;

    while client.pause().await {
        let round = pool.round();

        if swept < round {
            if pool.send(&mut client, delete(format!("round<{round}"))).await.is_acknowledged() {
                swept = round;
            } else {
                client.back_off().await;
            }
        } else if client.random.random_ratio(1, 100) {
            let color = random_color(&mut client);
            pool.send(&mut client, delete(format!("round={round},color={color}"))).await;
        }
    }
}

async fn send_random_request(client: &mut Client, pool: &Pool, name: String, server: usize) {
    let current = pool.last_seen(&name);
    let color = random_color(client);
    let draft = pool.draft(client, name.clone(), color);
    let request = random_request(client, pool, draft, current);

    let call = pool.send(client, request.to_server(server)).await;
    let is_deleted = call.method == http::Method::DELETE && call.is_acknowledged();

    if is_deleted || call.code() == Some(404) {
        pool.forget(&name);
    } else if call.parameter("dryRun").is_none()
        && let Some(object) = Object::parse(pool.kind, &call.response())
    {
        pool.remember(object);
    }
}

/// `current` is the object as it was last seen.
fn random_request(client: &mut Client, pool: &Pool, draft: Draft, current: Option<Object>) -> Request {
    let roll = client.random.random_range(0..100);
    let node = pool.random_node(client);

    let Some(current) = current else {
        return match roll {
            0..40 => draft.create(),
            40..50 => draft.create_on(&node),
            50..70 => draft.apply(),
            70..85 => Request::get(draft.path()),
            85..95 => draft.json_patch(),
            _ => draft.delete(Value::Null),
        };
    };

    if client.options().has_all_selectors && client.random.random_ratio(1, 4) {
        return match roll {
            0..70 if pool.kind == Kind::Pod => {
                draft.set_phase(PHASES[usize::from(current.phase == PHASES[0])])
            }
            _ => draft.remove_color(),
        };
    }

    // The binding of a bound Pod must fail.
    let binds_one_in = if current.node.is_empty() { 4 } else { 40 };
    if pool.kind == Kind::Pod && client.random.random_ratio(1, binds_one_in) {
        return draft.bind(&current.uid, &node);
    }

    match roll {
        0..4 if pool.kind.ignores_empty_patches() => draft.empty_patch(),
        0..12 => Request::get(draft.path()),
        12..16 => draft.empty_patch().with_parameter("dryRun", "All"),
        // Nothing would delete such an object outside of a round.
        16..20 if !is_resting(&draft.name) => draft.create_with_generated_name(&node),
        16..24 => draft.create(),
        24..38 => draft.update(&current),
        38..42 => draft.merge_patch(Some(current.version)),
        42..50 => draft.merge_patch(None),
        50..78 => draft.json_patch(),
        78..86 => draft.apply(),
        86..90 => draft.delete(Value::Null),
        90..93 => draft.delete(json!({"uid": current.uid})),
        93..96 => draft.delete(json!({"resourceVersion": current.version.to_string()})),
        96..98 => draft.json_patch().with_parameter("dryRun", "All"),
        _ => Draft { color: "not a label value", ..draft }.json_patch(),
    }
}

/// Creates the many objects which seldom change, and then changes one at a time. They have a color of their own, so
/// that most selectors find a few objects among them.
pub(super) async fn write_resting(mut client: Client, pool: &Pool) {
    let count = client.options().resting_objects;
    if count == 0 {
        return;
    }

    let mut missing: Vec<usize> = (0..count).collect();
    while !missing.is_empty() && client.pause().await {
        let batch = missing.split_off(missing.len().saturating_sub(CREATORS));
        let failed =
            join_all(batch.into_iter().map(|index| create_resting(client.fork(), pool, index))).await;
        missing.extend(failed.into_iter().flatten());
    }

    while client.pause().await {
        let name = resting_name(client.random.random_range(0..count));
        change_resting(&mut client, pool, name).await;
    }
}

/// Returns the index if the object may still be missing.
async fn create_resting(mut client: Client, pool: &Pool, index: usize) -> Option<usize> {
    let draft = pool.draft(&mut client, resting_name(index), RESTING_COLOR);
    let call = pool.send(&mut client, draft.create_on(&pool.node(index % NODES))).await;

    if call.is_acknowledged() || call.code() == Some(409) {
        return None;
    }
    client.back_off().await;
    Some(index)
}

/// Treats the object like a busy one, and lets it rest again.
async fn change_resting(client: &mut Client, pool: &Pool, name: String) {
    let color = random_color(client);
    let draft = pool.draft(client, name.clone(), color);
    let found = pool.send(client, Request::get(draft.path())).await;

    let request = random_request(client, pool, draft, Object::parse(pool.kind, &found.response()));
    pool.send(client, request).await;
    client.pause().await;

    let draft = pool.draft(client, name, RESTING_COLOR);
    pool.send(client, draft.apply()).await;
}
