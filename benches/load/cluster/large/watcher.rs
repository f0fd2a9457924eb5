//! A watcher that knows which events it must get: the changes 1, 2, 3 and so on of one object, and no others.

use super::population::{app_name, node_name, path, pod_path};
use crate::cluster::actor::Actor;
use crate::encoding::Encoding::Protobuf;
use crate::failure::Failure;
use crate::frames::{Frames, Stamp};
use crate::manifests::STAMP;
use crate::metadata::{is_bookmark, version_of_event};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_soak::Call;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Semaphore;

/// What a watcher selects.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject {
    /// The Pods of this node. Only the first of them changes.
    Pods(usize),
    /// The ConfigMap of this app.
    ConfigMap(usize),
}

/// What all watchers share.
#[derive(Debug)]
pub(super) struct Watchers {
    /// The number of correct events.
    pub(super) events: AtomicU64,
    /// Limits the watchers that resume at once.
    pub(super) resuming: Semaphore,
}

pub(super) struct Watcher {
    pub(super) actor: Arc<Actor>,
    pub(super) all: Arc<Watchers>,
    pub(super) position: Position,
}

/// What a watcher has seen.
#[derive(Debug)]
pub(super) struct Position {
    pub(super) subject: Subject,
    pub(super) version: String,
    pub(super) change: u32,
}

impl Subject {
    /// The request that makes the change with this number.
    pub(super) fn change(self, change: u32) -> Call {
        let path = match self {
            Subject::Pods(node) => pod_path(node),
            Subject::ConfigMap(app) => format!("{}/{}", path(app, "configmaps"), app_name(app)),
        };
        let stamp = self.stamp(change).text();
        Protobuf.patch(path, format!(r#"{{"metadata":{{"annotations":{{"{STAMP}":"{stamp}"}}}}}}"#))
    }

    fn stamp(self, change: u32) -> Stamp {
        let (Subject::Pods(number) | Subject::ConfigMap(number)) = self;
        Stamp { object: number as u32, change, sent: 0 }
    }

    fn selection(self) -> String {
        match self {
            Subject::Pods(node) => format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{}", node_name(node)),
            Subject::ConfigMap(app) => {
                format!("{}?fieldSelector=metadata.name%3D{}", path(app, "configmaps"), app_name(app))
            }
        }
    }
}

impl Watcher {
    pub(super) async fn open(&self) -> Result<Incoming, Failure> {
        let Position { subject, version, .. } = &self.position;
        let query = "watch=true&allowWatchBookmarks=true&timeoutSeconds=86400";
        self.actor
            .open(&Protobuf.get(format!("{}&{query}&resourceVersion={version}", subject.selection())))
            .await
    }

    /// Runs until a failure, which it records. It resumes once after an API server was killed, and never lists.
    pub(super) async fn run(mut self, body: Incoming) {
        self.read(body).await;
        if self.actor.recorder.killed.get().is_some()
            && let Some(body) = self.resume().await
        {
            self.read(body).await;
        }
        self.fail("the watch has ended");
    }

    async fn resume(&self) -> Option<Incoming> {
        let _turn = self.all.resuming.acquire().await;
        // The future of a request is large, and would otherwise be part of each watcher all the time.
        let mut opened = Box::pin(self.open()).await;
        // A stream fails a moment before its connection counts as closed.
        if opened.as_ref().is_err_and(Failure::is_lost_connection) {
            opened = Box::pin(self.open()).await;
        }
        opened.inspect_err(|error| self.fail(&error.to_string())).ok()
    }

    /// Reads until the connection is lost.
    async fn read(&mut self, mut body: Incoming) {
        let mut frames = Frames::new(Protobuf);
        loop {
            let data = match body.frame().await {
                Some(Ok(frame)) => frame.into_data().unwrap_or_default(),
                Some(Err(_)) => return,
                None => return self.fail("the server has ended the watch"),
            };
            frames.push(&data, |event| self.receive(event));
        }
    }

    fn receive(&mut self, event: &[u8]) {
        let Some(version) = version_of_event(event) else {
            return self.fail(&format!("it got the error {}", event.escape_ascii()));
        };
        version.clone_into(&mut self.position.version);
        if is_bookmark(event) {
            return;
        }

        match self.position.advance(Stamp::find(event)) {
            Ok(()) => _ = self.all.events.fetch_add(1, Ordering::Relaxed),
            Err(why) => self.fail(&why),
        }
    }

    fn fail(&self, why: &str) {
        let failure = Failure::Server(format!("watch of {}: {why}", self.position.subject.selection()));
        self.actor.recorder.note::<()>(Err(failure));
    }
}

impl Position {
    fn advance(&mut self, received: Option<Stamp>) -> Result<(), String> {
        let expected = self.subject.stamp(self.change + 1);
        if received != Some(expected) {
            return Err(format!("it expected {expected:?}, and got {received:?}"));
        }
        self.change += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_next_change_of_its_own_object_is_accepted() {
        let subject = Subject::Pods(7);
        let mut position = Position { subject, version: String::new(), change: 1 };

        for wrong in [None, Some(subject.stamp(1)), Some(subject.stamp(3)), Some(Subject::Pods(8).stamp(2))] {
            assert!(position.advance(wrong).is_err(), "{wrong:?}");
        }
        assert!(position.advance(Some(subject.stamp(2))).is_ok());
        assert!(position.advance(Some(subject.stamp(3))).is_ok());
    }
}
