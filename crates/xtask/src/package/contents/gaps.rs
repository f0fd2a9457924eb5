//! Licences that this machine can't provide. Packages for one's own cluster can do without them; a release can't.

use crate::failure::Failure;

/// Whether licences are missing.
#[derive(Default)]
pub(in crate::package) struct Gaps {
    count: usize,
}

impl Gaps {
    /// Returns what was collected, or records and prints why it is missing.
    pub(in crate::package) fn record<T>(&mut self, collected: Result<T, Failure>) -> Option<T> {
        match collected {
            Ok(found) => Some(found),
            Err(failure) => {
                eprintln!("warning: the packages lack licences, so don't distribute them: {failure}");
                self.count += 1;
                None
            }
        }
    }

    pub(in crate::package) fn is_empty(&self) -> bool {
        self.count == 0
    }
}
