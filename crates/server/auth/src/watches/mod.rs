//! Ends a watch when its credential or its right has ended. kube-apiserver checks both only at the start.
//!
//! ```text
//! Grant       what has allowed a watch request; authentication, impersonation and authorization fill it
//! table       one check for the right of each watch, and one for each credential, each with its Validity
//! rounds      visits every check once in 8 s, and runs those whose Validity has ended
//! check       asks the authenticator or the authorizers; two denials, 5 s apart, end the watch
//! ```
//!
//! A check is no request: it has no audit event, trace or seat, and the metrics of requests don't count it.

mod check;
mod rounds;
mod table;

#[cfg(test)]
mod tests;

use crate::authentication::Credential;
use crate::authorization::impersonation::Impersonation;
use crate::authorization::{Authorization, Authorized};
use crate::validity::DecisionInputs;
use check::Watch;
use parking_lot::Mutex;
use pintle_context::RequestInfo;
use pintle_identity::User;
use pintle_retry::LogLimit;
use std::fmt;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use table::Table;

/// What has allowed a watch request.
#[derive(Debug)]
pub(crate) struct Grant {
    /// `None` for an anonymous client.
    pub(crate) credential: Option<Arc<Credential>>,
    /// The user before any impersonation.
    pub(crate) client: Arc<User>,
    pub(crate) impersonation: Option<Arc<Impersonation>>,
    /// Of the impersonation and of the request itself.
    pub(crate) inputs: DecisionInputs,
}

impl Grant {
    pub(crate) fn new(client: Arc<User>, credential: Option<Credential>) -> Grant {
        let credential = credential.map(Arc::new);
        Grant { credential, client, impersonation: None, inputs: DecisionInputs::default() }
    }
}

/// The open watches of a server.
pub(crate) struct Watches {
    table: Arc<Mutex<Table>>,
    /// The deletion of one binding can end all watches.
    lines: LogLimit,
}

impl Default for Watches {
    fn default() -> Watches {
        Watches { table: Arc::default(), lines: LogLimit::new(Duration::from_secs(10)) }
    }
}

impl fmt::Debug for Watches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watches").finish_non_exhaustive()
    }
}

impl Watches {
    fn open(&self, grant: &Grant, info: &RequestInfo) -> WatchAccess {
        let watch = self.table.lock().insert(grant, info.clone());
        WatchAccess { table: Arc::clone(&self.table), watch }
    }
}

impl Authorization {
    /// Checks the access of a watch until the result is dropped; `None` if the request is no watch.
    /// [`check_watches`](Self::check_watches) has to run.
    pub fn open_watch(&self, request: &Authorized) -> Option<WatchAccess> {
        Some(self.watches.open(request.watch.as_ref()?, &request.received.info))
    }
}

/// Tells an open watch when it has lost its access.
pub struct WatchAccess {
    table: Arc<Mutex<Table>>,
    watch: Arc<Watch>,
}

impl WatchAccess {
    /// Whether the watch has to end. That is final.
    pub fn has_ended(&self) -> bool {
        self.watch.has_ended()
    }

    /// Polls for [`has_ended`](Self::has_ended).
    pub fn poll_ended(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        // Before the check, so that no end is missed.
        self.watch.task.register(cx.waker());
        if self.has_ended() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Waits until the watch has to end.
    pub async fn ended(mut self) {
        poll_fn(|cx| self.poll_ended(cx)).await;
    }
}

impl Drop for WatchAccess {
    fn drop(&mut self) {
        self.table.lock().remove(&self.watch);
    }
}

impl fmt::Debug for WatchAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WatchAccess").field("has_ended", &self.has_ended()).finish_non_exhaustive()
    }
}
