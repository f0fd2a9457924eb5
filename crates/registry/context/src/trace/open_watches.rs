//! The open watches of clients, so that a trace can name those that get the event of a write. Sending events
//! does not use this list.

use parking_lot::Mutex;
use pintle_meta::{Str, Value};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Open watches of a server.
#[derive(Debug, Default)]
pub struct OpenWatches(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    last_id: u64,
    /// By the storage prefix of the resource, and an ID.
    watches: BTreeMap<(Str, u64), Arc<WatchClient>>,
}

/// Client of a watch.
pub struct WatchClient {
    /// Name of the user as whom the watch acts.
    pub user: Str,
    /// From the `User-Agent` header, so the client has chosen it.
    pub user_agent: Str,
    /// Whether its namespace and selectors match an object.
    pub selects: Box<dyn Fn(&Value) -> bool + Send + Sync>,
}

/// Entry in the list. It is removed when this is dropped.
#[derive(Debug)]
pub struct ListedWatch {
    state: Arc<Mutex<State>>,
    key: (Str, u64),
}

impl OpenWatches {
    /// Lists a watch of the resource with this storage prefix.
    pub fn add(&self, prefix: &Str, client: WatchClient) -> ListedWatch {
        let client = Arc::new(client);
        let mut state = self.0.lock();
        state.last_id += 1;

        let key = (prefix.clone(), state.last_id);
        state.watches.insert(key.clone(), client);
        ListedWatch { state: Arc::clone(&self.0), key }
    }

    /// Watches of the resource with this storage prefix.
    pub fn of_resource(&self, prefix: &Str) -> Vec<Arc<WatchClient>> {
        let keys = (prefix.clone(), 0)..=(prefix.clone(), u64::MAX);
        self.0.lock().watches.range(keys).map(|(_, client)| Arc::clone(client)).collect()
    }
}

impl Drop for ListedWatch {
    fn drop(&mut self) {
        self.state.lock().watches.remove(&self.key);
    }
}

impl fmt::Debug for WatchClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WatchClient").field("user", &self.user).finish_non_exhaustive()
    }
}
