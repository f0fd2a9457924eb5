//! Managed fields (KEP-555): sets of fields, the changes of a write, and `metadata.managedFields` after it.
//!
//! ```text
//! live, object --compare--> Comparison {removed, modified, added}
//!                              |
//! managedFields of live --------+--> update --> managedFields of object
//!
//! live, config --merge--> --prune fields that the manager dropped--> --compare--> conflicts, or
//!                                                        apply --> object and its managedFields
//! ```
//!
//! This module has no clock (the time is a parameter), and leaves conversions to its caller ([`Versions`]).

mod apply;
mod change;
mod check;
mod compare;
mod element;
mod fields;
pub mod fields_v1;
mod fields_v1_scan;
mod managers;
mod merge;
mod prune;
mod set;
mod shape;
mod update;

pub use apply::{Applied, ApplyError, Conflict, apply};
pub use change::{Conflicts, ManagedFieldsError, Write, only_times_differ};
pub use compare::{Comparison, Incomparable};
pub use element::PathElement;
pub use fields::fields_of;
pub use managers::{ManagedFields, ManagedSet, Manager, OneVersion, RequestedFields, Versions};
pub use merge::merge_configuration;
pub use set::FieldSet;
pub use update::update;

use std::sync::LazyLock;

/// Fields without managers.
fn unowned() -> &'static FieldSet {
    static UNOWNED: LazyLock<FieldSet> = LazyLock::new(|| {
        FieldSet::of_names([
            "apiVersion",
            "kind",
            "metadata",
            "metadata.name",
            "metadata.namespace",
            "metadata.creationTimestamp",
            "metadata.selfLink",
            "metadata.uid",
            "metadata.clusterName",
            "metadata.generation",
            "metadata.managedFields",
            "metadata.resourceVersion",
        ])
    });
    &UNOWNED
}

#[cfg(test)]
mod tests;
