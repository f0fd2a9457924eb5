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
const BEFORE_FIRST: &str = "before-first-apply";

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
    let mut bare = live.clone();
    bare.remove_meta("managedFields");

    let mut managers = ManagedFields::of(live);
    let is_first = managers.0.is_empty();
    if is_first {
        let before = Write { manager: BEFORE_FIRST, ..*write };
        managers = created(&before, &bare).map_err(|error| untracked(write, &bare, error))?;
    }

    // Lists with other items fail the type check.
    let managed = config.metadata().and_then(|meta| meta.get("managedFields")).and_then(Value::as_list);
    if managed.is_some_and(|entries| entries.iter().all(|entry| entry.as_map().is_some())) {
        return Err(ApplyError::OwnManagedFields);
    }
    check::check(write.schema, config, Duplicates::Rejected)
        .map_err(|why| ApplyError::Config { about: about(config), why })?;

    let is_reconciled = reconcile_all(write, &mut managers);
    let live = match Live::new(write, &bare, &managers) {
        // Like an update, it has no conflicts to find, so it must work while a conversion webhook is down.
        Err(_) if force => Live::unconverted(&bare),
        live => live?,
    };
    let applied = match merged(write, &live, config, &managers, force) {
        Err(ApplyError::Conflict(conflicts)) if write.manager == last_applied::MANAGER => {
            let conflicts = conflicts.without(&last_applied::allowed(write, &bare));
            if !conflicts.is_empty() {
                return Err(ApplyError::Conflict(conflicts));
            }
            merged(write, &live, config, &managers, true)
        }
        other => other,
    };
    let mut applied = applied?;
    if write.manager == last_applied::MANAGER {
        last_applied::update_annotation(&mut applied.document, &bare, config);
    }

    let is_changed = is_first || is_reconciled || applied.document.is_some() || applied.managers != managers;
    if is_changed { Ok(Some(applied)) } else { Ok(None) }
}

fn merged(
    write: &Write<'_>,
    live: &Live<'_>,
    config: &Value,
    before: &ManagedFields,
    force: bool,
) -> Result<Applied, ApplyError> {
    let writer = write.writer(true);
    let document = merge(write.schema, live.document, config)
        .map_err(|error| ManagedFieldsError(format!("failed to merge config: {error}")))?
        .unwrap_or_else(|| live.document.clone());

    let fields = fields_of(write.schema, config).without_below(write.ignored);
    let last = before.0.get(&writer);
    let others = before.0.iter().filter(|(manager, _)| **manager != writer);
    let mut managers = ManagedFields::default();
    managers.0.extend(others.map(|(manager, owned)| (manager.clone(), owned.clone())));

    let time = last.map(|last| last.time.clone()).unwrap_or_default();
    managers.0.insert(writer.clone(), ManagedSet { fields, api_version: write.api_version.into(), time });

    let document = match last {
        Some(last) if !last.fields.is_empty() => {
            prune(write, document, &managers, last).map_err(|error| error.within("failed to prune fields"))?
        }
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
    strip(&mut managers, &writer);

    if compare::same(live.document, &document) {
        return Ok(Applied { document: None, managers });
    }
    if let Some(owned) = managers.0.get_mut(&writer) {
        owned.time = write.now.into();
    }
    Ok(Applied { document: Some(document), managers })
}

/// Removes fields that cannot be owned from the set of the writer.
fn strip(managers: &mut ManagedFields, writer: &Manager) {
    if let Some(owned) = managers.0.get_mut(writer) {
        owned.fields = std::mem::take(&mut owned.fields).difference(unowned());
    }
    managers.0.retain(|_, owned| !owned.fields.is_empty());
}

/// Reason why fields that existed before the first apply cannot have a manager.
fn untracked(write: &Write<'_>, live: &Value, error: ManagedFieldsError) -> ManagedFieldsError {
    let why = check::check(write.schema, live, Duplicates::Accepted).err().unwrap_or(error.0);
    ManagedFieldsError(format!(
        "failed to create manager for existing fields: failed to convert new object ({}) to smd typed: {why}",
        about(live)
    ))
}

/// Namespace, name and kind in the format of kube-apiserver's messages.
fn about(config: &Value) -> String {
    let kind = config.group_version_kind().map(|kind| kind.to_string()).unwrap_or_default();
    format!("{}/{}; {kind}", config.namespace(), config.name())
}
