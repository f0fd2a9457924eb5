//! Annotations of the audit events of a request.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// Annotations that the stages of a request add to its audit events. Shared by the stages.
#[derive(Debug, Default)]
pub struct AuditAnnotations {
    is_enabled: AtomicBool,
    /// Sorted by key.
    entries: Mutex<Vec<(String, String)>>,
}

impl AuditAnnotations {
    /// Annotations of a request that may be audited. The default ignores all.
    pub fn enabled() -> AuditAnnotations {
        AuditAnnotations { is_enabled: AtomicBool::new(true), entries: Mutex::default() }
    }

    /// Ignores further annotations, because the request is not audited.
    pub fn disable(&self) {
        self.is_enabled.store(false, Ordering::Relaxed);
    }

    /// Adds an annotation. The first value of a key is kept. `value` is only called if the request is
    /// audited.
    pub fn add<V: Into<String>>(&self, key: &str, value: impl FnOnce() -> V) {
        if !self.is_enabled.load(Ordering::Relaxed) {
            return;
        }

        let mut entries = self.entries.lock();
        match entries.binary_search_by(|(present, _)| present.as_str().cmp(key)) {
            Ok(_) => tracing::debug!(key, "audit annotation exists already; keeping its first value"),
            Err(at) => entries.insert(at, (key.to_owned(), value().into())),
        }
    }

    /// Calls `read` with all annotations, sorted by key.
    pub fn read<T>(&self, read: impl FnOnce(&[(String, String)]) -> T) -> T {
        read(&self.entries.lock())
    }

    /// All annotations, sorted by key.
    pub fn all(&self) -> Vec<(String, String)> {
        self.read(<[_]>::to_vec)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_value_of_an_annotation_is_kept() {
        let annotations = AuditAnnotations::enabled();
        annotations.add("b", || "1");
        annotations.add("b", || "2");
        annotations.add("a", || "3");

        let pair = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        assert_eq!(annotations.all(), [pair("a", "3"), pair("b", "1")]);

        annotations.disable();
        annotations.add("c", || -> &str { unreachable!("the request is not audited") });
        assert_eq!(annotations.all().len(), 2);
    }
}
