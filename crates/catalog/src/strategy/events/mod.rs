//! events.k8s.io: events of core/v1 with other field names.

mod event;

pub(super) use event::{CoreEvent, to_core};
use pintle_schema::Strategy;

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "Event" => Some(Box::new(event::Event)),
        _ => None,
    }
}
