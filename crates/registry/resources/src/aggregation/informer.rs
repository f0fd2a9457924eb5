//! Informer for a resource of an extension server: lists its objects, and then watches them.
//!
//! Upstream: cache.Reflector

use super::objects::{DOCUMENT_MAX, ExtensionClient, escape};
use http::Method;
use pintle_meta::value::parse;
use pintle_meta::{Object, Status, Str, Value};
use pintle_retry::{Backoff, Outage};
use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Shortest delay between two watches or lists.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// Longest delay before the next list. The delay doubles while lists or watches fail.
const RESTART_DELAY_MAX: Duration = Duration::from_secs(30);
/// Time after which a watch is replaced, because its connection may be dead.
const WATCH_TIMEOUT: Duration = Duration::from_secs(300);

/// What an informer reports.
#[derive(Clone, Copy, Debug)]
pub enum ExtensionEvent<'a> {
    /// This object was listed, added or modified.
    Changed(&'a Value),
    /// The object with this namespace, name and UID is gone.
    Deleted(&'a Value),
    /// A list is complete, and the deletions since the last one are reported.
    Listed,
    /// A list or a watch has failed. Another list follows.
    Failed,
}

struct Informer<'a, H> {
    client: &'a ExtensionClient,
    handler: H,
    /// UIDs of the reported objects, by namespace and name.
    known: HashMap<(Str, Str), Str>,
    /// Version up to which changes are reported.
    resource_version: String,
    backoff: Backoff,
    outage: Outage,
}

impl ExtensionClient {
    /// Passes the objects of all namespaces to `handler`, and then their changes. Never returns.
    pub async fn run_informer(&self, handler: impl FnMut(ExtensionEvent<'_>)) {
        let mut informer = Informer {
            client: self,
            handler,
            known: HashMap::new(),
            resource_version: String::new(),
            backoff: Backoff::new(RESTART_DELAY, RESTART_DELAY_MAX),
            outage: Outage::default(),
        };

        loop {
            let Err(status) = informer.list_and_watch().await;
            // An expired version is no failure of the server.
            if status.code != 410 && informer.outage.begin() {
                let resource = self.group_resource();
                tracing::warn!(%resource, %status, "list or watch on an extension server failed; retrying");
            }

            (informer.handler)(ExtensionEvent::Failed);
            sleep(informer.backoff.next_delay()).await;
        }
    }
}

impl<H: FnMut(ExtensionEvent<'_>)> Informer<'_, H> {
    async fn list_and_watch(&mut self) -> Result<Infallible, Status> {
        self.list().await?;
        loop {
            if let Ok(ended) = timeout(WATCH_TIMEOUT, self.watch()).await {
                ended?;
            }

            self.recovered();
            sleep(RESTART_DELAY).await;
        }
    }

    async fn list(&mut self) -> Result<(), Status> {
        let list = self.client.list("").await?;

        let mut missing = self.known.clone();
        for object in &list.items {
            missing.remove(&key(object));
            self.changed(object);
        }
        for (key, uid) in missing {
            self.known.remove(&key);
            self.deleted(key, uid);
        }

        self.resource_version = list.resource_version;
        (self.handler)(ExtensionEvent::Listed);
        Ok(())
    }

    /// Reports the events of one watch until the server ends it.
    async fn watch(&mut self) -> Result<(), Status> {
        let client = self.client;
        let version = escape(&self.resource_version);
        let path = format!(
            "{}?allowWatchBookmarks=true&resourceVersion={version}&watch=true",
            client.path("", None)
        );

        let response = client.send(Method::GET, &path, None).await?;
        if !response.status().is_success() {
            client.read(response).await?;
            return Ok(());
        }

        let mut body = response.into_body();
        let mut line = Vec::new();
        while let Some(data) = client.next_data(&mut body).await? {
            for part in data.split_inclusive(|byte| *byte == b'\n') {
                line.extend_from_slice(part);
                if line.len() > DOCUMENT_MAX {
                    return Err(client.unavailable("a watch event is too large"));
                }

                if part.ends_with(b"\n") {
                    self.report_event(&std::mem::take(&mut line))?;
                }
            }
        }
        self.report_event(&line)
    }

    fn report_event(&mut self, line: &[u8]) -> Result<(), Status> {
        if line.trim_ascii().is_empty() {
            return Ok(());
        }
        let event = parse(line).map_err(|_| self.client.unavailable("a watch event is not JSON"))?;

        let object = &event["object"];
        match event.text_at(&["type"]) {
            "ADDED" | "MODIFIED" => self.changed(object),
            "DELETED" => {
                self.known.remove(&key(object));
                (self.handler)(ExtensionEvent::Deleted(object));
            }
            "BOOKMARK" => {}
            "ERROR" => return Err(Status::from_document(object)),
            _ => return Err(self.client.unavailable("a watch event has an unknown type")),
        }

        self.resource_version = object.resource_version().to_owned();
        self.recovered();
        Ok(())
    }

    /// A list alone is no recovery: the watch after it may fail again.
    fn recovered(&mut self) {
        self.backoff.reset();
        self.outage.end();
    }

    fn changed(&mut self, object: &Value) {
        let former = self.known.insert(key(object), object.uid().into());
        if let Some(uid) = former
            && uid != object.uid()
        {
            self.deleted(key(object), uid);
        }
        (self.handler)(ExtensionEvent::Changed(object));
    }

    /// Reports a deletion that no watch has seen.
    fn deleted(&mut self, (namespace, name): (Str, Str), uid: Str) {
        let metadata =
            Value::from([("name", name.into()), ("namespace", namespace.into()), ("uid", uid.into())]);
        (self.handler)(ExtensionEvent::Deleted(&Value::from([("metadata", metadata)])));
    }
}

fn key(object: &Value) -> (Str, Str) {
    (object.namespace().into(), object.name().into())
}
