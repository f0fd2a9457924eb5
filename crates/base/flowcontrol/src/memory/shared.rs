//! Data that several responses hold, such as a large event for many watchers. The response that has held it longest pays
//! for it. So it counts once, and in the end against a client that does not read.

use super::RequestMemory;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The holders of each piece of data in the order of their arrival. Its address and length identify the data for as long
/// as somebody holds it.
#[derive(Default)]
pub(super) struct SharedData(Mutex<BTreeMap<(usize, usize), Holders>>);

type Holders = BTreeMap<u64, Arc<RequestMemory>>;

/// Leaves out the holders, which would print the budget again.
impl fmt::Debug for SharedData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedData").finish_non_exhaustive()
    }
}

/// The hold of one response on shared data.
struct Hold {
    data: Bytes,
    request: Arc<RequestMemory>,
    number: u64,
}

impl RequestMemory {
    /// Like [`unsent`](Self::unsent), but a shared event is paid for, too: stalled watchers may each keep another event
    /// that all others have sent.
    pub fn unsent_event(self: &Arc<Self>, event: Bytes) -> Bytes {
        if event.is_unique() {
            return self.unsent(event, false);
        }

        let mut shared = self.budget().shared.0.lock();
        let holders = shared.entry(key_of(&event)).or_default();
        if holders.is_empty() {
            self.replace_unsent(0, event.len());
        }
        let number = holders.last_key_value().map_or(0, |(last, _)| last + 1);
        holders.insert(number, Arc::clone(self));
        drop(shared);

        self.unsent(Bytes::from_owner(Hold { data: event, request: Arc::clone(self), number }), true)
    }
}

fn key_of(data: &[u8]) -> (usize, usize) {
    (data.as_ptr().addr(), data.len())
}

impl AsRef<[u8]> for Hold {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let mut shared = self.request.budget().shared.0.lock();
        let holders = shared.get_mut(&key_of(&self.data)).expect("each hold is listed");
        let has_paid = holders.keys().next() == Some(&self.number);
        holders.remove(&self.number);
        if !has_paid {
            return;
        }

        self.request.replace_unsent(self.data.len(), 0);
        match holders.values().next() {
            Some(next) => next.replace_unsent(0, self.data.len()),
            None => {
                shared.remove(&key_of(&self.data));
            }
        }
    }
}
