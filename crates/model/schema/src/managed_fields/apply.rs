//! Server-side apply (KEP-555). The applied configuration has the fields that its manager wants to own. They are merged
//! into the object. Fields that the manager dropped are removed unless others own them. Different values of fields that
//! others own are conflicts.
//!
//! Upgrade from client-side apply: server-side apply can change the fields in kubectl's last-applied annotation without
//! a conflict, and updates the annotation, so that client-side apply still works.

use super::change::{ChangedFields, Changes, Conflicts, Live, ManagedFieldsError, Write, reconcile_all};
use super::check::{self, Duplicates};
use super::compare::{self, NewDocument};
use super::managers::{ManagedFields, ManagedSet, Manager};
use super::merge::merge;
use super::prune::prune;
use super::set::Node;
use super::shape::{FieldType, Root, Shape, item_element, items};
use super::update::created;
use super::{Comparison, FieldSet, PathElement, fields_of, unowned};
use crate::decode::sorted;
use crate::validation::object_meta::ANNOTATIONS_MAX;
use pintle_meta::field::go_quote;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Object, ObjectMut, Value};

/// Manager of fields that existed before the first apply.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// Result of an apply.
#[derive(Debug)]
pub struct Applied {
    /// Object, not in canonical form; `None` if only the managed fields change.
    pub document: Option<Value>,
    /// New managed fields.
    pub managers: ManagedFields,
}

/// Error of an apply.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum ApplyError {
    /// Others own fields with different values.
    #[error("{}", .0.text())]
    Conflict(Conflicts),
    /// The applied configuration has managed fields.
    #[error("metadata.managedFields must be nil")]
    OwnManagedFields,
    /// The applied configuration does not match its type.
    #[error("failed to create typed patch object ({about}): {why}")]
    Config {
        /// Namespace, name and kind of the configuration.
        about: String,
        /// Cause.
        why: String,
    },
    /// The managed fields cannot be computed.
    #[error(transparent)]
    ManagedFields(#[from] ManagedFieldsError),
}

/// Applies `config` to `live` (a zero document if the object is new). `None` if nothing changes, including the managed
/// fields.
///
/// # Errors
/// [`ApplyError`]; [`ApplyError::Conflict`] only without `force`.
pub fn apply(
    write: &Write<'_>,
    live: &Value,
    config: &Value,
    force: bool,
) -> Result<Option<Applied>, ApplyError> {
    let mut live_object = live.clone();
    live_object.remove_meta("managedFields");

    let mut managers = ManagedFields::of(live);
    let is_first_apply = managers.0.is_empty();
    if is_first_apply {
        let before_first_apply = Write { manager: BEFORE_FIRST_APPLY, ..*write };
        managers = created(&before_first_apply, &live_object)
            .map_err(|error| existing_fields_error(write, &live_object, error))?;
    }

    // Lists with other items fail the type check.
    let config_entries =
        config.metadata().and_then(|meta| meta.get("managedFields")).and_then(Value::as_list);
    if config_entries.is_some_and(|entries| entries.iter().all(|entry| entry.as_map().is_some())) {
        return Err(ApplyError::OwnManagedFields);
    }
    check::check(write.schema, config, Duplicates::Rejected)
        .map_err(|why| ApplyError::Config { about: object_gvknn(config), why })?;

    let is_reconciled = reconcile_all(write, &mut managers);
    let live = match Live::new(write, &live_object, &managers) {
        // Like an update, it has no conflicts to find, so it must work while a conversion webhook is down.
        Err(_) if force => Live::unconverted(&live_object),
        live => live?,
    };

    let applied = match merge_and_prune(write, &live, config, &managers, force) {
        // kubectl takes over the fields of its client-side apply without a conflict.
        Err(ApplyError::Conflict(conflicts)) if write.manager == KUBECTL_MANAGER => {
            let conflicts = conflicts.without(&last_applied_fields(write, &live_object));
            if !conflicts.is_empty() {
                return Err(ApplyError::Conflict(conflicts));
            }
            merge_and_prune(write, &live, config, &managers, true)
        }
        other => other,
    };
    let mut applied = applied?;

    if write.manager == KUBECTL_MANAGER {
        update_last_applied(&mut applied.document, &live_object, config);
    }

    let is_changed =
        is_first_apply || is_reconciled || applied.document.is_some() || applied.managers != managers;
    if is_changed { Ok(Some(applied)) } else { Ok(None) }
}

fn merge_and_prune(
    write: &Write<'_>,
    live: &Live<'_>,
    config: &Value,
    live_managers: &ManagedFields,
    force: bool,
) -> Result<Applied, ApplyError> {
    let writer = write.writer(true);
    let document = merge(write.schema, live.document, config)
        .map_err(|error| ManagedFieldsError(format!("failed to merge config: {error}")))?
        .unwrap_or_else(|| live.document.clone());

    let fields = fields_of(write.schema, config).recursive_difference(write.ignored);
    let last_set = live_managers.0.get(&writer);
    let others = live_managers.0.iter().filter(|(manager, _)| **manager != writer);
    let mut managers = ManagedFields::default();
    managers.0.extend(others.map(|(manager, manager_set)| (manager.clone(), manager_set.clone())));

    // The time stays that of the last apply, unless the document changes.
    let time = last_set.map(|last_set| last_set.time.clone()).unwrap_or_default();
    managers.0.insert(writer.clone(), ManagedSet { fields, api_version: write.api_version.into(), time });

    let document = match last_set {
        Some(last_set) if !last_set.fields.is_empty() => prune(write, document, config, &managers, last_set)
            .map_err(|error| error.within("failed to prune fields"))?,
        _ => document,
    };

    // After the pruning, so that these fields don't keep the structs around them. An apply that has dropped no field
    // needs no search.
    if let Some(last_set) = last_set.filter(|last_set| last_set.api_version == write.api_version)
        && let Some(current) = managers.0.get_mut(&writer)
        && !last_set.fields.is_subset(&current.fields)
    {
        let unknown = unknown_fields(Root::of(write.schema).shape(), &document, &last_set.fields);
        current.fields = std::mem::take(&mut current.fields).union(unknown);
    }

    let changed = ChangedFields::between(write.schema, live.document, &document, NewDocument::Merged)?;
    let changes = Changes {
        in_write_version: changed.without(write.ignored),
        others: live.changes_in_other_versions(write, &document, &managers)?,
    };

    let conflicts = changes.conflicts(&managers, &writer);
    if !force && !conflicts.is_empty() {
        return Err(ApplyError::Conflict(conflicts));
    }

    changes.take_from(&mut managers, Some(&writer));
    strip_fields(&mut managers, &writer);

    if compare::same(live.document, &document) {
        return Ok(Applied { document: None, managers });
    }

    if let Some(manager_set) = managers.0.get_mut(&writer) {
        manager_set.time = write.now.into();
    }
    Ok(Applied { document: Some(document), managers })
}

/// Removes fields that cannot be owned from the set of the writer.
fn strip_fields(managers: &mut ManagedFields, writer: &Manager) {
    if let Some(manager_set) = managers.0.get_mut(writer) {
        manager_set.fields = std::mem::take(&mut manager_set.fields).difference(unowned());
    }
    managers.0.retain(|_, manager_set| !manager_set.fields.is_empty());
}

/// Reason why fields that existed before the first apply cannot have a manager.
fn existing_fields_error(write: &Write<'_>, live: &Value, error: ManagedFieldsError) -> ManagedFieldsError {
    let why = check::check(write.schema, live, Duplicates::Accepted).err().unwrap_or(error.0);
    ManagedFieldsError(format!(
        "failed to create manager for existing fields: failed to convert new object ({}) to smd typed: {why}",
        object_gvknn(live)
    ))
}

/// Namespace, name and kind in the format of kube-apiserver's messages.
fn object_gvknn(config: &Value) -> String {
    let kind = config.group_version_kind().map(|kind| kind.to_string()).unwrap_or_default();
    format!("{}/{}; {kind}", config.namespace(), config.name())
}

/// Bytes of the conflicts that are listed. In a deep object, each one has a long path.
const LISTED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Field that another manager owns. It is shown in the text of an apply conflict.
#[derive(Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The manager in the format of messages: `"kubectl" with subresource "status" using v1`.
    pub manager: String,
    /// Field path: `.spec.containers[name="c"].image`.
    pub path: String,
}

impl Conflicts {
    /// The conflicts, grouped by manager, up to a limited size.
    pub fn each(&self) -> Vec<Conflict> {
        let mut conflicts = Vec::new();
        self.visit_listed(|manager, path| conflicts.push(Conflict { manager: manager_text(manager), path }));
        conflicts
    }

    /// The number of conflicts, and [`Conflicts::each`], in one text.
    pub fn text(&self) -> String {
        let mut lines = Vec::new();
        let mut previous = None;
        let count = self.visit_listed(|manager, path| {
            if previous != Some(manager) {
                lines.push(format!("conflicts with {}:", manager_text(manager)));
                previous = Some(manager);
            }
            lines.push(format!("- {path}"));
        });

        if count == 1
            && let [conflict] = &self.each()[..]
        {
            return format!(
                "Apply failed with 1 conflict: conflict with {}: {}",
                conflict.manager, conflict.path
            );
        }
        format!("Apply failed with {count} conflicts: {}", lines.join("\n"))
    }

    /// Calls `visit` with the manager and the path of the first conflicts. Returns the number of all conflicts.
    fn visit_listed<'a>(&'a self, mut visit: impl FnMut(&'a Manager, String)) -> usize {
        let mut count = 0;
        let mut size = 0;
        for (manager, fields) in &self.0 {
            fields.each_path(&mut |path| {
                count += 1;
                if size < LISTED_BYTES_MAX {
                    let path = path_text(path);
                    size += manager.name.len() + path.len();
                    visit(manager, path);
                }
            });
        }
        count
    }

    /// Conflicts that are not in `allowed`.
    #[must_use]
    pub(super) fn without(self, allowed: &FieldSet) -> Conflicts {
        let remaining = self.0.into_iter().map(|(manager, fields)| (manager, fields.difference(allowed)));
        Conflicts(remaining.filter(|(_, fields)| !fields.is_empty()).collect())
    }

    /// Whether there are no conflicts.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn path_text(path: &[PathElement]) -> String {
    path.iter().map(ToString::to_string).collect()
}

fn manager_text(manager: &Manager) -> String {
    let mut text = go_quote(&manager.name);
    if !manager.subresource.is_empty() {
        text.push_str(&format!(" with subresource {}", go_quote(&manager.subresource)));
    }
    if !manager.applies {
        text.push_str(&format!(" using {}", manager.api_version));
    }
    text
}

/// The only manager that upgrades.
const KUBECTL_MANAGER: &str = "kubectl";
/// Annotation of client-side apply.
const ANNOTATION: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Fields in the annotation whose values did not change since; none if the annotation is invalid.
fn last_applied_fields(write: &Write<'_>, live: &Value) -> FieldSet {
    let applied = annotation_text(live).and_then(|text| parse(text.as_bytes()).ok());
    let is_comparable =
        |applied: &Value| applied.api_version() == write.api_version && applied.kind() == live.kind();
    let Some(applied) = applied.filter(is_comparable) else {
        return FieldSet::new();
    };
    if check::check(write.schema, &applied, Duplicates::Rejected).is_err() {
        return FieldSet::new();
    }

    let Ok(comparison) = Comparison::of(write.schema, &applied, live) else { return FieldSet::new() };
    fields_of(write.schema, &applied)
        .difference(&comparison.modified)
        .difference(&comparison.added)
        .difference(&comparison.removed)
}

/// Updates the annotation, if there is one, to the applied configuration.
fn update_last_applied(document: &mut Option<Value>, live: &Value, config: &Value) {
    let object = document.as_ref().unwrap_or(live);
    if annotation_text(object).is_none() {
        return;
    }

    let mut annotations = object.annotations().cloned().unwrap_or_default();
    annotations.remove(ANNOTATION);

    let config = config_text(config);
    let size: usize =
        annotations.iter().map(|(key, value)| key.len() + value.as_str().unwrap_or_default().len()).sum();
    // An annotation that would exceed the size limit of all annotations is dropped.
    if size + ANNOTATION.len() + config.len() <= ANNOTATIONS_MAX {
        annotations.insert(ANNOTATION, config);
    }

    if object.annotations() == Some(&annotations) {
        return;
    }

    let mut object = object.clone();
    object.set_meta("annotations", annotations);
    *document = Some(object);
}

fn annotation_text(object: &Value) -> Option<&str> {
    object.annotations()?.get(ANNOTATION)?.as_str().filter(|text| !text.is_empty())
}

/// JSON of the configuration without the annotation, as kube-apiserver encodes unstructured objects.
fn config_text(config: &Value) -> String {
    let mut config = config.clone();
    config.take_at(&["metadata", "annotations", ANNOTATION]);
    let mut text = to_json(&sorted(&config).unwrap_or(config));
    text.push(b'\n');
    String::from_utf8_lossy(&text).into_owned()
}

/// Managed fields that this server's types lack, because a server of another Kubernetes version stored them.
///
/// No write through this server can remove such a field (`form::keep_unknown`). So an applier that omits it must stay
/// its manager. Otherwise nobody would own it, and no later apply through the other version would remove it.
///
/// The fields of `set` that `shape` lacks, in the structs that `value` still has.
fn unknown_fields(shape: Shape<'_>, value: &Value, set: &FieldSet) -> FieldSet {
    let below = |node: &Node, field_type: FieldType<'_>, value: &Value| {
        let children = unknown_fields(field_type.shape(), value, &node.children);
        if children.is_empty() {
            None
        } else {
            Some(Node { element: node.element.clone(), member: false, children })
        }
    };

    let nodes = match (shape, value) {
        // Custom objects have the same fields in every Kubernetes version.
        (Shape::Struct(ty, _), Value::Map(members)) if !ty.is_open() => {
            let of_field = |node: &Node| {
                let PathElement::Field(name) = &node.element else { return None };
                match shape.member(name) {
                    Some(field_type) => below(node, field_type, members.get(name)?),
                    None => Some(node.clone()),
                }
            };
            set.nodes().iter().filter_map(of_field).collect()
        }
        (Shape::List(ty), _) if !set.is_empty() => {
            let of_item =
                |item: &Value| below(set.node(&item_element(ty, item).ok()?)?, FieldType::of(&ty.item), item);
            items(Some(value)).iter().filter_map(of_item).collect()
        }
        _ => Vec::new(),
    };
    FieldSet::of_nodes(nodes)
}
