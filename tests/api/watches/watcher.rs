//! Clients that watch: each starts with a list or with initial events, and resumes after every interruption.

use super::client::{Client, ONLY_METADATA, World, observed, revision};
use super::history::Kind;
use super::interest::Interest;
use super::lister::fetch_list;
use super::record::{End, Frame, ListResult, Listed, RequestedVersion, Session, Since};
use pintle_meta::Value;
use pintle_tests::JsonLines;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use tokio::sync::watch;

/// `timeoutSeconds` of a watch; the server sends a bookmark two seconds before the end.
const SECONDS: std::ops::Range<u32> = 3..6;

/// Record of one client.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    pub(crate) sessions: Vec<Session>,
    pub(crate) lists: Vec<Listed>,
}

/// Watches until the goal is set and all events through it are received.
pub(crate) async fn watch(
    world: Arc<World>,
    interest: Interest,
    seed: u64,
    goal: watch::Receiver<Option<u64>>,
) -> Watched {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut client = Client::new(&world);
    let mut watched = Watched::default();
    let mut reached = None;

    loop {
        let since = match reached {
            Some(revision) => Since::Revision(revision),
            None if rng.random_bool(0.5) => Since::Initial,
            None => match fetch_list(&mut client, &interest, RequestedVersion::Any, None).await {
                Some(listed) => {
                    let since = first_revision(&listed);
                    watched.lists.push(listed);
                    Since::Revision(since)
                }
                None => continue,
            },
        };

        client.leave();
        let seconds = rng.random_range(SECONDS);
        let session = watch_once(&mut client, &interest, since, seconds, &goal).await;

        reached = if session.end == End::Gone { None } else { session.reached() };
        let left = session.end == End::Left;
        let done = is_reached(reached, &goal);
        watched.sessions.push(session);
        if left || done {
            return watched;
        }
    }
}

/// Runs one watch on the server that the load balancer chooses.
pub(crate) async fn watch_once(
    client: &mut Client,
    interest: &Interest,
    since: Since,
    seconds: u32,
    goal: &watch::Receiver<Option<u64>>,
) -> Session {
    let from = match since {
        Since::Revision(revision) => format!("&resourceVersion={revision}"),
        Since::Initial => "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan".to_owned(),
    };
    let metadata = if interest.metadata { ONLY_METADATA } else { "" };
    let path = format!(
        "{}{metadata}&watch=true&allowWatchBookmarks=true&timeoutSeconds={seconds}{from}",
        interest.path()
    );

    let mut session = Session { interest: interest.clone(), since, frames: Vec::new(), end: End::Cut };
    match client.lines(&path).await {
        Ok((200, lines)) => session.end = receive(client, lines, &mut session, goal).await,
        Ok((status, _)) => client.world.fault(format!("GET {path}: {status}")),
        Err(_) => {}
    }
    session
}

async fn receive(
    client: &mut Client,
    mut lines: JsonLines,
    session: &mut Session,
    goal: &watch::Receiver<Option<u64>>,
) -> End {
    loop {
        let event = match lines.next().await {
            Ok(Some(event)) => event,
            Ok(None) => return End::Orderly,
            Err(error) => {
                client.broke(&format!("a watch: {error:?}"));
                return End::Cut;
            }
        };

        let object = &event["object"];
        if event.text_at(&["type"]) == "ERROR" {
            return check_error(client, object, &mut lines).await;
        }
        session.frames.push(frame(event.text_at(&["type"]), object));
        if is_reached(session.reached(), goal) {
            return End::Left;
        }
    }
}

/// Checks an ERROR event: only 410 with reason Expired is allowed, and the stream must end after it.
async fn check_error(client: &Client, status: &Value, lines: &mut JsonLines) -> End {
    if status["code"].as_int() != Some(410) || status.text_at(&["reason"]) != "Expired" {
        let text = status.text_at(&["message"]);
        client.world.fault(format!("a watch ended with {:?}: {text}", status["code"].as_int()));
    }
    if !matches!(lines.next().await, Ok(None)) {
        client.world.fault("watch continued after its ERROR event".to_owned());
    }
    End::Gone
}

fn frame(kind: &str, object: &Value) -> Frame {
    match kind {
        "ADDED" => Frame::Event(observed(Kind::Added, object)),
        "MODIFIED" => Frame::Event(observed(Kind::Modified, object)),
        "DELETED" => Frame::Event(observed(Kind::Deleted, object)),
        "BOOKMARK" => {
            let ends = object.text_at(&["metadata", "annotations", "k8s.io/initial-events-end"]);
            Frame::Bookmark { revision: revision(object), ends_initial: ends == "true" }
        }
        other => panic!("an event of type {other:?}"),
    }
}

fn first_revision(listed: &Listed) -> u64 {
    match &listed.response {
        ListResult::Items { revisions, .. } => revisions[0],
        ListResult::Gone(revision) => *revision,
    }
}

fn is_reached(reached: Option<u64>, goal: &watch::Receiver<Option<u64>>) -> bool {
    goal.borrow().is_some_and(|goal| reached.is_some_and(|reached| reached >= goal))
}
