//! Filters of lists and watches, and the part of a label selector that the index of labels can look up.

use crate::entry::{Entry, Unreadable};
use crate::error::Error;
use pintle_meta::Str;
use pintle_meta::selector::{LabelOperator, LabelSelector};

/// Selects objects, for example by a label selector. It must always return the same for the same entry.
pub trait Filter: Send + Sync {
    /// Whether the object is selected.
    ///
    /// # Errors
    /// [`Unreadable`] if the filter can't tell. That ends the list or the watch with an error.
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable>;

    /// The error of a list that has reached an object which this filter can't read.
    fn explain_unreadable(&self, entry: &Entry) -> Error {
        Error::damaged(entry)
    }

    /// Whether it reads the labels of each object. A list then prefetches them.
    fn reads_labels(&self) -> bool {
        false
    }

    /// Labels that all selected objects have, as they are stored.
    fn label_hint(&self) -> Option<LabelHint> {
        None
    }

    /// Whether an object that is stored with this value in an indexed field can be selected.
    fn allows_field(&self, _name: &str, _value: &str) -> bool {
        true
    }
}

impl<F: Fn(&Entry) -> bool + Send + Sync> Filter for F {
    fn matches(&self, entry: &Entry) -> Result<bool, Unreadable> {
        Ok(self(entry))
    }
}

/// Whether the filter selects the object. One that can't be decrypted bypasses the filter: it has no bytes to serve, so
/// its reader gets the reason.
pub(crate) fn passes(filter: &dyn Filter, entry: &Entry) -> Result<bool, Unreadable> {
    if entry.value().is_err() { Ok(true) } else { filter.matches(entry) }
}

/// Labels that every selected object has. A list need not visit other objects, and their changes wake no watcher.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelHint {
    pub(crate) required: Vec<RequiredLabel>,
    /// Whether objects without any labels may be selected, too.
    pub(crate) includes_unlabeled: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RequiredLabel {
    pub(crate) key: Str,
    /// The label has one of them; `None` if any will do.
    pub(crate) values: Option<Vec<Str>>,
}

/// Most requirements of a selector that are looked up.
const REQUIRED_MAX: usize = 8;

impl LabelHint {
    /// `None` if the selector requires no label to be present.
    pub fn of(selector: &LabelSelector) -> Option<LabelHint> {
        let mut required = Vec::new();
        for requirement in selector.requirements() {
            let values = match requirement.operator() {
                LabelOperator::In | LabelOperator::Equals | LabelOperator::DoubleEquals => {
                    Some(requirement.values().to_vec())
                }
                LabelOperator::Exists | LabelOperator::GreaterThan | LabelOperator::LessThan => None,
                LabelOperator::NotIn | LabelOperator::NotEquals | LabelOperator::DoesNotExist => continue,
            };
            // Leaving out a requirement is safe: the filter still checks the whole selector.
            if required.len() < REQUIRED_MAX {
                required.push(RequiredLabel { key: requirement.key().into(), values });
            }
        }

        if required.is_empty() { None } else { Some(LabelHint { required, includes_unlabeled: false }) }
    }

    /// Key and value of a label that all selected objects have.
    pub(crate) fn exact(&self) -> Option<(&Str, &Str)> {
        if self.includes_unlabeled {
            return None;
        }

        self.required.iter().find_map(|label| match label.values.as_deref()? {
            [value] => Some((&label.key, value)),
            _ => None,
        })
    }

    /// For resources whose objects get default labels if they are stored without any.
    #[must_use]
    pub fn or_unlabeled(self) -> LabelHint {
        LabelHint { includes_unlabeled: true, ..self }
    }
}
