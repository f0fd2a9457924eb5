//! Metrics that the operator has turned off, and label values that they allow. Both apply when a series is
//! created, so what is not exported takes no memory either.

use metrics::{Key, Label};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Replaces a label value that is not allowed.
const UNEXPECTED: &str = "unexpected";

/// Selection of metrics. The default selects all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetricSelection {
    /// Names of metrics that are not recorded.
    pub disabled: BTreeSet<String>,
    /// Allowed values, by the names of metric and label. Labels without an entry may have any value.
    pub allowed_values: BTreeMap<String, BTreeMap<String, BTreeSet<String>>>,
}

impl MetricSelection {
    /// The series that records for `key`; `None` if its metric is disabled.
    ///
    /// Upstream: metrics.MetricLabelAllowList.ConstrainToAllowedList
    pub(crate) fn series<'a>(&self, key: &'a Key) -> Option<Cow<'a, Key>> {
        if self.disabled.contains(key.name()) {
            return None;
        }
        let Some(allowed) = self.allowed_values.get(key.name()) else { return Some(Cow::Borrowed(key)) };

        let constrain = |label: &Label| match allowed.get(label.key()) {
            Some(values) if !values.contains(label.value()) => Label::new(label.key().to_owned(), UNEXPECTED),
            _ => label.clone(),
        };
        let labels: Vec<Label> = key.labels().map(constrain).collect();
        Some(Cow::Owned(Key::from_parts(key.name().to_owned(), labels)))
    }

    /// Whether a series records for all values of a label that are not allowed.
    pub(crate) fn is_merged(&self, key: &Key) -> bool {
        let Some(allowed) = self.allowed_values.get(key.name()) else { return false };
        key.labels().any(|label| label.value() == UNEXPECTED && allowed.contains_key(label.key()))
    }
}
