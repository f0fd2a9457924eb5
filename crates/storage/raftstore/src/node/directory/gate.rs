//! Ends all access to a data directory at once, so that a stop need not find each task and thread that uses a file.
//!
//! The gate owns everything that is open: the directory with its lock, the files and the state databases. The rest of the
//! member has only [`Gated`] handles, which fail once the gate is closed. So long work ends at its next read or write, and
//! leaves what a kill would leave.

use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

/// The gate of one member.
#[derive(Default)]
pub(in crate::node) struct Gate {
    /// Each operation holds a read lock.
    is_closed: RwLock<bool>,
    /// What is open, by the order in which it was opened.
    open: Mutex<BTreeMap<u64, Box<dyn Send>>>,
    next_number: AtomicU64,
}

/// Error of an operation that comes too late.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the member has stopped")]
pub(in crate::node) struct Closed;

/// The gate does not close while this exists.
pub(in crate::node) struct Operation<'a> {
    _open: RwLockReadGuard<'a, bool>,
}

/// A handle of something that the gate owns. Dropping the handle closes that, too.
pub(super) struct Gated<T: ?Sized> {
    gate: Arc<Gate>,
    number: u64,
    inner: Weak<T>,
}

impl Gate {
    /// Begins an operation on the directory. It never waits, so operations may be nested.
    pub(in crate::node) fn enter(&self) -> Result<Operation<'_>, Closed> {
        // Only `close` takes the write lock, and new readers fail as soon as it waits for that.
        let open = self.is_closed.try_read().filter(|is_closed| !**is_closed).ok_or(Closed)?;
        Ok(Operation { _open: open })
    }

    /// Waits for the operations under way, and closes everything. Blocks.
    pub(in crate::node) fn close(&self) {
        let mut is_closed = self.is_closed.write();
        *is_closed = true;

        // The directory was opened first, so its lock is released last.
        let open = std::mem::take(&mut *self.open.lock());
        open.into_values().rev().for_each(drop);
    }

    /// Takes over something that was just opened. The gate must be new, or within an operation.
    pub(super) fn keep<T: ?Sized + Send + Sync + 'static>(self: &Arc<Self>, opened: Arc<T>) -> Arc<Gated<T>> {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let inner = Arc::downgrade(&opened);
        self.open.lock().insert(number, Box::new(opened));
        Arc::new(Gated { gate: Arc::clone(self), number, inner })
    }
}

impl<T: ?Sized> Gated<T> {
    /// Runs an operation, unless the gate is closed.
    pub(super) fn with<R, E: From<Closed>>(
        &self,
        operation: impl FnOnce(&T) -> Result<R, E>,
    ) -> Result<R, E> {
        let _operation = self.gate.enter()?;
        let inner = self.inner.upgrade().expect("an open gate keeps what has a handle");
        operation(&inner)
    }

    /// Runs an operation that opens something, and passes that to the gate.
    pub(super) fn open_with<U: ?Sized + Send + Sync + 'static, E: From<Closed>>(
        &self,
        open: impl FnOnce(&T) -> Result<Arc<U>, E>,
    ) -> Result<Arc<Gated<U>>, E> {
        self.with(|inner| Ok(self.gate.keep(open(inner)?)))
    }

    pub(super) fn gate(&self) -> &Arc<Gate> {
        &self.gate
    }
}

impl<T: ?Sized> Drop for Gated<T> {
    fn drop(&mut self) {
        // It is an operation, because a state database writes when it is closed.
        if let Ok(_operation) = self.gate.enter() {
            // In a statement of its own, so that nothing else waits for those writes.
            let inner = self.gate.open.lock().remove(&self.number);
            drop(inner);
        }
    }
}

impl From<Closed> for io::Error {
    fn from(closed: Closed) -> io::Error {
        io::Error::other(closed)
    }
}

impl Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gate").field("is_closed", &self.is_closed).finish_non_exhaustive()
    }
}

impl<T: ?Sized> Debug for Gated<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gated").field("number", &self.number).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_open_ends_with_its_handle_or_with_the_gate() {
        let gate = Arc::<Gate>::default();
        let file = Arc::new(());
        let dropped = gate.keep(Arc::clone(&file));
        let kept = gate.keep(Arc::clone(&file));

        drop(dropped);
        assert_eq!(Arc::strong_count(&file), 2);

        gate.close();
        assert_eq!(Arc::strong_count(&file), 1);
        assert!(kept.with(|()| Ok::<(), Closed>(())).is_err());
    }

    #[test]
    fn closing_waits_for_an_operation_and_admits_no_further_one() {
        let gate = Arc::<Gate>::default();
        let file = Arc::new(());
        let _kept = gate.keep(Arc::clone(&file));

        std::thread::scope(|scope| {
            let operation = gate.enter().unwrap();
            scope.spawn(|| gate.close());
            while gate.enter().is_ok() {
                std::thread::yield_now();
            }

            assert_eq!(Arc::strong_count(&file), 2);
            drop(operation);
        });
        assert_eq!(Arc::strong_count(&file), 1);
    }
}
