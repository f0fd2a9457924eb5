//! The meter of one request.

use super::shard::{Shard, StreamId};
use super::{Counts, Key};
use crate::RequestUsage;
use std::sync::Arc;

/// Charges one request to its account when it is dropped: after the response, or when the client gives up.
#[derive(Debug)]
pub struct Meter {
    shard: Arc<Shard>,
    usage: Arc<RequestUsage>,
    /// `None` once the shard has the key of a stream.
    key: Option<Key>,
    stream: Option<StreamId>,
}

impl Meter {
    pub(super) fn new(shard: Arc<Shard>, key: Key, usage: Arc<RequestUsage>) -> Meter {
        Meter { shard, usage, key: Some(key), stream: None }
    }

    /// Names the user, before the response starts.
    pub fn authenticated(&mut self, user: &str) {
        if let Some(key) = &mut self.key {
            key.set_user(user);
        }
    }

    /// Charges the request also while its response is being sent, which may take hours.
    pub fn start_stream(&mut self) {
        if let Some(mut key) = self.key.take() {
            key.shrink();
            self.stream = Some(self.shard.start_stream(key, Arc::clone(&self.usage)));
        }
    }

    /// What the request has used.
    pub fn usage(&self) -> &Arc<RequestUsage> {
        &self.usage
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        if let Some(key) = &self.key {
            self.shard.add(key, Counts::of(&self.usage));
        }
        if let Some(stream) = self.stream {
            self.shard.end_stream(stream);
        }
    }
}
