//! Adds each field of the published fixtures, one at a time, to a valid object of its kind. It is accepted,
//! or rejected with an error that names a path; validation never panics.
#![allow(clippy::unwrap_used, reason = "a test without its facts fails")]
#![allow(clippy::print_stdout, reason = "shows why fields are rejected")]

use pintle_catalog::catalog;
use pintle_meta::value::parse;
use pintle_meta::{GroupVersion, List, Object, ObjectMut, Value, names};
use pintle_samples::recordings;
use pintle_schema::resource::{Scope, Version};
use pintle_schema::validation::{ErrorList, FieldValue, object_meta};
use pintle_schema::{Resource, ValidationContext, decode, form};
use std::path::Path;

/// Path from the root of an object.
type FieldPath = Vec<Step>;

#[derive(Clone, Debug)]
enum Step {
    Member(String),
    First,
}

/// Kind with the resource that stores it.
struct Kind {
    resource: &'static Resource,
    version: &'static Version,
}

impl Kind {
    fn of(entry: &Value) -> Kind {
        let (group_version, plural) = entry.text_at(&["resource"]).rsplit_once('/').unwrap();
        let group_version = GroupVersion::parse(group_version).unwrap();
        let mut resources = catalog().resources().iter();
        let found = resources
            .find(|resource| resource.group == group_version.group && resource.names.plural == plural);
        let resource = found.unwrap();
        Kind { resource, version: resource.version(&group_version.version).unwrap() }
    }

    fn fixture(&self, fixtures: &Path) -> Option<Value> {
        let kind = &self.version.kind;
        let group = if kind.group.is_empty() { "core" } else { kind.group.as_str() };
        let path = fixtures.join(format!("{group}.{}.{}.json", kind.version, kind.kind));
        Some(parse(&std::fs::read(path).ok()?).unwrap())
    }

    fn validation_context(&self) -> ValidationContext<'static> {
        ValidationContext {
            namespaced: self.resource.scope == Scope::Namespaced,
            ..ValidationContext::default()
        }
    }

    /// Object after the create strategy, as validation gets it; `None` if a type is wrong.
    fn created(&self, mut document: Value) -> Option<Value> {
        document.set_group_version_kind(&self.version.kind);
        if self.resource.scope == Scope::Namespaced && document.namespace().is_empty() {
            document.set_meta("namespace", "ns1");
        }

        let mut object = decode::value(document, &self.version.schema).ok()?.value;
        form::default(self.resource, self.version, &mut object);
        self.resource.strategy.prepare_for_create(&mut object, &self.validation_context());

        let storage = self.resource.storage.as_ref()?;
        Some(form::to_validated_version(self.resource, storage, self.version, &object).into_owned())
    }

    /// Errors of creating the object, and of updating `fine` to it through each subresource.
    fn validation_errors(&self, object: &Value, valid: &Value) -> Vec<String> {
        let schema = &self.resource.storage.as_ref().unwrap().schema;
        let field = FieldValue::root(object, schema);
        let old = FieldValue::root(valid, schema);

        let mut errors = ErrorList::new();
        self.resource.validation.validate(&field, &self.validation_context(), &mut errors);
        self.resource.validation.warnings(&field, Some(&old));
        let created: Vec<String> = errors.iter().map(ToString::to_string).collect();

        let subresources = self.version.subresources.iter().map(|sub| sub.name.as_str());
        for subresource in subresources.chain([""]) {
            let ctx = ValidationContext { subresource, ..self.validation_context() };
            self.resource.validation.validate_update(&field, &old, &ctx, &mut errors);
            self.resource.validation.validate_update(&old, &field, &ctx, &mut errors);
        }

        let have_paths =
            errors.iter().all(|error| !error.path.starts_with('.') && !error.to_string().is_empty());
        assert!(have_paths, "{errors:?}");
        created
    }

    /// Asserts that the checks of metadata which are skipped for a checked root would find nothing.
    fn compare_checked_roots(&self, mut object: Value, valid: &Value) {
        object.set_meta("resourceVersion", "1");
        let schema = &self.resource.storage.as_ref().unwrap().schema;
        let ctx = self.validation_context();
        let errors = |object: FieldValue<'_>, old: Option<FieldValue<'_>>| {
            let mut errors = ErrorList::new();
            match old {
                None => self.resource.validation.validate(&object, &ctx, &mut errors),
                Some(old) => self.resource.validation.validate_update(&object, &old, &ctx, &mut errors),
            }
            errors.into_vec()
        };

        let version = ctx.gates.version();
        for old in [None, Some(valid)] {
            let common = object_meta::common_errors(&object, old, ctx.namespaced, version);
            let mut separate =
                object_meta::validate(&object, ctx.namespaced, names::name_is_path_segment, version);
            separate
                .extend(old.into_iter().flat_map(|old| object_meta::validate_update(&object, old, version)));
            assert_eq!(common, separate);

            if common.is_empty() {
                let checked = |object| FieldValue::checked_root(object, schema);
                let unchecked = |object| FieldValue::root(object, schema);
                assert_eq!(
                    errors(checked(&object), old.map(checked)),
                    errors(unchecked(&object), old.map(unchecked))
                );
            }
        }
    }

    /// Errors of an update that changes nothing.
    fn written_again(&self, mut object: Value) -> Vec<String> {
        object.set_meta("resourceVersion", "1");
        let field = FieldValue::root(&object, &self.resource.storage.as_ref().unwrap().schema);
        let mut errors = ErrorList::new();
        self.resource.validation.validate_update(&field, &field, &self.validation_context(), &mut errors);
        errors.iter().map(ToString::to_string).collect()
    }
}

/// Each field with its value and path.
fn fields(fixture: &Value) -> Vec<(FieldPath, Value)> {
    let mut found = Vec::new();
    let mut pending = vec![(FieldPath::new(), fixture.clone())];
    while let Some((path, value)) = pending.pop() {
        let step = |step: Step| path.iter().cloned().chain([step]).collect::<FieldPath>();
        match &value {
            Value::Map(map) => {
                pending.extend(
                    map.iter().map(|(key, value)| (step(Step::Member(key.to_string())), value.clone())),
                );
            }
            Value::List(list) => {
                pending.extend(list.first().map(|first| (step(Step::First), first.clone())));
            }
            _ => {}
        }

        if !path.is_empty() {
            found.push((path, value));
        }
    }
    found
}

/// Sets the value at the path and creates missing parents.
fn graft(target: &mut Value, path: &[Step], value: Value) {
    match path.split_first() {
        None => *target = value,
        Some((Step::Member(name), rest)) => {
            if !matches!(target, Value::Map(_)) {
                *target = Value::map();
            }
            graft(target.as_map_mut().unwrap().entry(name), rest, value);
        }
        Some((Step::First, rest)) => {
            if !matches!(target, Value::List(list) if !list.is_empty()) {
                *target = Value::List(List::from_iter([Value::Null]));
            }
            graft(&mut target.as_list_mut().unwrap().make_mut()[0], rest, value);
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn each_field_is_accepted_or_rejected_with_path() {
        let Some(fixtures) = recordings::fixtures() else { return };
        let only = std::env::var("KIND").ok();
        let mut accepted = 0;
        let mut rejected = 0;

        for entry in &recordings::examples() {
            let kind = Kind::of(entry);
            if only.as_ref().is_some_and(|only| *only != kind.version.kind.kind) {
                continue;
            }

            let Some(fixture) = kind.fixture(&fixtures) else { continue };
            let valid = kind.created(entry["object"].clone()).expect("the example has the right types");

            for (path, value) in fields(&fixture) {
                let mut document = entry["object"].clone();
                graft(&mut document, &path, value);
                // Fixtures have generated strings, which are not always valid quantities, times or numbers.
                let Some(object) = kind.created(document) else { continue };

                let errors = kind.validation_errors(&object, &valid);
                if matches!(path.first(), Some(Step::Member(name)) if name == "metadata") {
                    kind.compare_checked_roots(object.clone(), &valid);
                }

                if errors.is_empty() {
                    accepted += 1;
                    let update_errors = kind.written_again(object);
                    assert!(
                        update_errors.is_empty(),
                        "{path:?} is accepted, but an unchanged update is rejected: {update_errors:?}"
                    );
                } else {
                    rejected += 1;
                }

                if only.is_some() {
                    println!("{path:?}: {errors:?}");
                }
            }
        }

        println!("{accepted} fields are accepted, {rejected} rejected");
        assert!(only.is_some() || accepted > 1_000, "only {accepted} fields are accepted");
    }
}
