//! Managed fields after a create or update: the manager owns the fields that it changed.

use super::cap::cap;
use super::change::{ChangedFields, Changes, Live, ManagedFieldsError, Write, reconcile_all};
use super::compare::NewDocument;
use super::managers::{ManagedFields, ManagedSet, RequestedFields};
use super::{FieldSet, unowned};
use pintle_meta::{Object, ObjectMut, Value};

/// Sets the managed fields of `object`, which replaces `live` (a zero document if the object is new).
///
/// If they cannot be computed, they are removed, as in kube-apiserver.
pub fn update(write: &Write<'_>, live: &Value, object: &mut Value) {
    // Requests to a subresource cannot set managed fields.
    let requested = if write.subresource.is_empty() {
        ManagedFields::requested_by(object)
    } else {
        RequestedFields::Nothing
    };
    let managers = match requested {
        RequestedFields::These(managers) => managers,
        RequestedFields::Reset => ManagedFields::default(),
        RequestedFields::Nothing => ManagedFields::of(live),
    };
    object.remove_meta("managedFields");
    // After a reset only an apply adds managed fields again.
    let after = if managers.0.is_empty() && !live.uid().is_empty() {
        ManagedFields::default()
    } else {
        let mut bare = live.clone();
        bare.remove_meta("managedFields");
        updated(write, managers, &bare, object).unwrap_or_default()
    };
    after.write_to(write.schema, object);
}

/// Managers after `object` replaced `live`, both without managed fields.
///
/// # Errors
/// The documents cannot be converted or compared.
pub(super) fn updated(
    write: &Write<'_>,
    mut managers: ManagedFields,
    live: &Value,
    object: &Value,
) -> Result<ManagedFields, ManagedFieldsError> {
    reconcile_all(write, &mut managers);
    let live = Live::new(write, live, &managers)?;
    let changed = ChangedFields::between(write.schema, live.document, object, NewDocument::Decoded)?;
    let changes = Changes::find(write, &live, object, changed.without(write.ignored), &managers)?;
    changes.take_from(write, &mut managers, None);
    take(write, &mut managers, changes.in_write_version.written.difference(unowned()));
    cap(&mut managers);
    Ok(managers)
}

/// Adds the changed fields to the manager.
fn take(write: &Write<'_>, managers: &mut ManagedFields, taken: FieldSet) {
    if taken.is_empty() {
        return;
    }
    let writer = write.writer(false);
    let (api_version, time) = (write.api_version.into(), write.now.into());
    let before = managers.0.remove(&writer).map(|owned| owned.fields).unwrap_or_default();
    managers.0.insert(writer, ManagedSet { fields: before.union(taken), api_version, time });
}
