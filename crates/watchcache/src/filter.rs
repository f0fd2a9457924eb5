//! Filters of lists and watches.

use crate::entry::Entry;
use crate::label_hint::LabelHint;

/// Selects objects, for example by a label selector. It must always return the same for the same entry. Entries that
/// could not be decrypted, or are not objects, bypass the filter, so that the client gets an error.
pub trait Filter: Send + Sync {
    /// Whether the object is selected.
    fn matches(&self, entry: &Entry) -> bool;

    /// Labels that all selected objects have, as they are stored.
    fn label_hint(&self) -> Option<LabelHint> {
        None
    }
}

impl<F: Fn(&Entry) -> bool + Send + Sync> Filter for F {
    fn matches(&self, entry: &Entry) -> bool {
        self(entry)
    }
}

/// Whether the filter selects the object. One that is [opaque](Entry::is_opaque) is always selected.
pub(crate) fn passes(filter: &dyn Filter, entry: &Entry) -> bool {
    entry.is_opaque() || filter.matches(entry)
}
