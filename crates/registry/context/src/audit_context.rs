//! What the stages of a request know and its audit events contain: annotations, the object in its body, and the
//! impersonated user.

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use pintle_identity::User;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, ObjectMut, Str, Value};
use pintle_schema::yaml;
use std::sync::atomic::{AtomicBool, Ordering};

/// Audited request. Its stages record here what they know. They may do so at any time, even while an event is
/// encoded.
///
/// Upstream: audit.AuditContext
#[derive(Debug)]
pub struct AuditContext {
    records_objects: bool,
    omits_managed_fields: bool,
    content: Mutex<AuditContent>,
}

/// Data that the stages recorded.
#[derive(Debug, Default)]
pub struct AuditContent {
    /// Identifies the object in the body of the request.
    pub object: ObjectIdentity,
    /// That object or a patch, as JSON; only if the audit level includes it.
    pub request_object: Option<Bytes>,
    /// `None` if the request acts as its authenticated user.
    pub impersonated: Option<Impersonated>,
    /// The last event has reported a timeout, so no event will tell what the stages record from now on.
    pub is_abandoned: bool,
}

/// Metadata that identifies an object. Missing fields are "".
#[derive(Debug, Default)]
pub struct ObjectIdentity {
    /// `metadata.namespace`
    pub namespace: Str,
    /// `metadata.name`
    pub name: Str,
    /// `metadata.uid`
    pub uid: Str,
    /// `metadata.resourceVersion`
    pub resource_version: Str,
}

/// User as whom a request acts.
#[derive(Debug)]
pub struct Impersonated {
    /// Name, groups and extras from the impersonation headers.
    pub user: User,
    /// Verb that allowed constrained impersonation, such as `impersonate:user-info`; "" for other
    /// impersonation.
    pub constraint: String,
}

impl AuditContext {
    /// Context of a request. `records_objects`: the audit level includes objects.
    pub fn new(records_objects: bool, omits_managed_fields: bool) -> AuditContext {
        AuditContext { records_objects, omits_managed_fields, content: Mutex::default() }
    }

    /// Whether the level is Request or higher, so that events may contain parts of objects.
    pub fn records_objects(&self) -> bool {
        self.records_objects
    }

    /// Records the object of a create or update, as it was decoded: with defaults, before admission.
    ///
    /// Upstream: audit.LogRequestObject
    pub fn record_object(&self, object: &Value) {
        let identity = ObjectIdentity {
            namespace: object.namespace().into(),
            name: object.name().into(),
            uid: object.uid().into(),
            resource_version: object.resource_version().into(),
        };
        self.content.lock().object = identity;

        self.record_document(object);
    }

    /// Records the document in the body of a request that is not an object, such as DeleteOptions.
    pub fn record_document(&self, document: &Value) {
        if !self.records_objects {
            return;
        }

        let json = if self.omits_managed_fields {
            let mut document = document.clone();
            remove_managed_fields(&mut document);
            to_json(&document)
        } else {
            to_json(document)
        };
        self.content.lock().request_object = Some(json.into());
    }

    /// Records a patch, as JSON even if it is YAML. A body that is neither is recorded as text.
    ///
    /// Upstream: audit.LogRequestPatch
    pub fn record_patch(&self, patch: &[u8]) {
        if !self.records_objects {
            return;
        }

        let document = if let Ok(json) = parse(patch) {
            json
        } else if let Ok(yaml) = yaml::parse(patch) {
            yaml.value
        } else {
            Value::from(String::from_utf8_lossy(patch).into_owned())
        };
        self.content.lock().request_object = Some(to_json(&document).into());
    }

    /// Records the user as whom the request acts. `constraint` is the verb that allowed constrained
    /// impersonation, or "".
    ///
    /// Upstream: audit.LogImpersonatedUser
    pub fn record_impersonation(&self, user: &User, constraint: &str) {
        let impersonated = Impersonated { user: user.clone(), constraint: constraint.to_owned() };
        self.content.lock().impersonated = Some(impersonated);
    }

    /// Locks the recorded data. Stages that record wait until the guard is dropped.
    pub fn content(&self) -> MutexGuard<'_, AuditContent> {
        self.content.lock()
    }
}

/// Removes the managed fields of an object, of the items of a list, and of the objects in a table.
///
/// Upstream: audit.copyWithoutManagedFields
pub fn remove_managed_fields(document: &mut Value) {
    const KEY: &str = "managedFields";

    document.remove_meta(KEY);
    let Some(map) = document.as_map_mut() else { return };

    if let Some(items) = map.get_mut("items").and_then(Value::as_list_mut) {
        for item in items.make_mut() {
            item.remove_meta(KEY);
        }
    }

    if let Some(rows) = map.get_mut("rows").and_then(Value::as_list_mut) {
        let objects = rows.make_mut().iter_mut().filter_map(|row| row.as_map_mut()?.get_mut("object"));
        for object in objects {
            object.remove_meta(KEY);
        }
    }
}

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

    fn recorded(context: &AuditContext) -> String {
        let object = context.content().request_object.clone().unwrap_or_default();
        String::from_utf8(object.to_vec()).unwrap()
    }

    #[test]
    fn patches_are_recorded_as_json() {
        let context = AuditContext::new(true, false);
        for (patch, json) in [
            (r#" { "b": 1, "a": [ ] } "#, r#"{"b":1,"a":[]}"#),
            (r#"[{"op":"remove","path":"/a"}]"#, r#"[{"op":"remove","path":"/a"}]"#),
            ("metadata:\n  name: b\n", r#"{"metadata":{"name":"b"}}"#),
            ("{\"a\"", r#""{\"a\"""#),
        ] {
            context.record_patch(patch.as_bytes());
            assert_eq!(recorded(&context), json);
        }

        let metadata = AuditContext::new(false, false);
        metadata.record_patch(b"{}");
        assert_eq!(recorded(&metadata), "");
    }

    #[test]
    fn managed_fields_can_be_omitted() {
        let owned = r#"{"metadata":{"name":"a","managedFields":[{"manager":"m"}]}}"#;
        let bare = r#"{"metadata":{"name":"a"}}"#;
        for template in ["OBJECT", r#"{"items":[OBJECT]}"#, r#"{"rows":[{"object":OBJECT}]}"#] {
            let given = template.replace("OBJECT", owned);
            let wanted = template.replace("OBJECT", bare);

            for (omits, wanted) in [(true, &wanted), (false, &given)] {
                let context = AuditContext::new(true, omits);
                context.record_object(&parse(given.as_bytes()).unwrap());
                assert_eq!(&recorded(&context), wanted);
            }
        }
    }

    #[test]
    fn identity_is_recorded_at_every_level() {
        let context = AuditContext::new(false, false);
        let object = br#"{"metadata":{"name":"a","namespace":"b","uid":"c","resourceVersion":"7"}}"#;
        context.record_object(&parse(object).unwrap());

        let content = context.content();
        let identity = &content.object;
        assert_eq!((&*identity.name, &*identity.namespace, &*identity.uid), ("a", "b", "c"));
        assert_eq!(identity.resource_version, "7");
        assert!(content.request_object.is_none());
    }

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
