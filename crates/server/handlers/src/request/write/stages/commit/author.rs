//! Records the user of a write for history, also if the request ends before storage has responded. Otherwise a client
//! could delete objects without a trace, by sending a very short `?timeout=`.

use super::Stored;
use crate::request::write::context::{Origin, WriteContext};
use futures_util::future::BoxFuture;
use pintle_meta::{Str, Value};
use pintle_storage::{Error, Reason, Result, Txn, TxnResponse};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use tokio_util::task::TaskTracker;

/// How long the response of storage is awaited after the request has ended.
const LATE_RESPONSE_MAX: Duration = Duration::from_secs(5);
/// Metadata that an update of the status can change, and that means something.
const METADATA: [&str; 4] = ["labels", "annotations", "finalizers", "ownerReferences"];

/// Whether the user of a write is recorded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    Recorded,
    Omitted,
}

impl Author {
    /// Leases and Events change all the time, and nobody asks who has changed them.
    pub(crate) fn of_write(ctx: &WriteContext) -> Author {
        let is_noise = matches!(ctx.endpoint.storage_prefix().map(Str::as_str), Some("leases" | "events"));
        if is_noise { Author::Omitted } else { Author::Recorded }
    }

    /// The same holds for an update that changes only the status.
    pub(super) fn of_update(ctx: &WriteContext, old: &Value, new: &Stored) -> Author {
        let is_same = |field: &&str| old["metadata"][*field] == new.object["metadata"][*field];
        if ctx.subresource() == "status" && METADATA.iter().all(is_same) {
            Author::Omitted
        } else {
            Author::of_write(ctx)
        }
    }
}

/// Runs a transaction in the storage cluster of the resource.
pub(crate) async fn txn(ctx: &WriteContext, txn: Txn, author: Author) -> Result<TxnResponse> {
    // A long poll goes on after its client has got 504. That client may have looked for the object and not found it.
    let is_late = ctx.deadline.is_some_and(|deadline| Instant::now() >= deadline);
    if is_late && ctx.origin == Origin::Client {
        return Err(Error::NotApplied(Reason::TimedOut));
    }

    if author == Author::Omitted {
        return ctx.view().storage().txn(txn).await;
    }

    let server = Arc::clone(&ctx.server);
    let view = ctx.view().clone();
    let user = Arc::clone(&ctx.user);
    let audit_id = ctx.audit_id.clone();
    let write = async move {
        let response = view.storage().txn(txn).await?;
        if response.succeeded {
            server.storage.history.authors(view.cluster()).record(response.revision, user, audit_id);
        }
        Ok(response)
    };

    let mut running = Running { write: Some(Box::pin(write)), tasks: &ctx.server.allocations.releases };
    let outcome = running.write.as_mut().expect("it was just set").await;
    running.write = None;
    outcome
}

/// A write that goes on as a task if it is dropped.
struct Running<'a> {
    write: Option<BoxFuture<'static, Result<TxnResponse>>>,
    tasks: &'a TaskTracker,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        if let Some(write) = self.write.take()
            && !std::thread::panicking()
        {
            self.tasks.spawn(timeout(LATE_RESPONSE_MAX, write));
        }
    }
}
