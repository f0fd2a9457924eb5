//! Set of the bindings or roles that a decision has visited.

use foldhash::HashSet;
use smallvec::SmallVec;
use std::sync::Arc;

/// Up to this number of values, comparing all of them is faster than a hash set.
const FEW: usize = 16;

/// Shared values, by their addresses. It allocates only if there are many.
#[derive(Debug, Default)]
pub(super) struct Seen {
    first: SmallVec<[usize; FEW]>,
    others: Option<HashSet<usize>>,
}

impl Seen {
    /// Adds a value, which must live as long as the set is used. Returns whether it is new.
    pub(super) fn insert<T>(&mut self, value: &Arc<T>) -> bool {
        let address = Arc::as_ptr(value).addr();
        if self.first.contains(&address) {
            return false;
        }

        if self.first.len() < FEW {
            self.first.push(address);
            return true;
        }
        self.others.get_or_insert_default().insert(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_is_new_once() {
        let values: Vec<Arc<usize>> = (0..3 * FEW).map(Arc::new).collect();
        let mut seen = Seen::default();

        assert!(values.iter().all(|value| seen.insert(value)));
        assert!(!values.iter().any(|value| seen.insert(value)));
    }
}
