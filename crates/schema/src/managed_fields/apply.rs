//! Server-side apply (KEP-555). The applied configuration has the fields that its manager wants to own. They are merged
//! into the object. Fields that the manager dropped are removed unless others own them. Different values of fields that
//! others own are conflicts.

use super::change::{ChangedFields, Changes, Conflicts, Live, ManagedFieldsError, Write, reconcile_all};
use super::check::Duplicates;
use super::compare::NewDocument;
use super::managers::{ManagedFields, ManagedSet, Manager};
use super::merge::merge;
use super::prune::prune;
use super::update::created;
use super::{check, compare, fields_of, last_applied, unowned};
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
        Err(ApplyError::Conflict(conflicts)) if write.manager == last_applied::KUBECTL_MANAGER => {
            let conflicts = conflicts.without(&last_applied::last_applied_fields(write, &live_object));
            if !conflicts.is_empty() {
                return Err(ApplyError::Conflict(conflicts));
            }
            merge_and_prune(write, &live, config, &managers, true)
        }
        other => other,
    };
    let mut applied = applied?;

    if write.manager == last_applied::KUBECTL_MANAGER {
        last_applied::update_last_applied(&mut applied.document, &live_object, config);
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
        Some(last_set) if !last_set.fields.is_empty() => prune(write, document, &managers, last_set)
            .map_err(|error| error.within("failed to prune fields"))?,
        _ => document,
    };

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
