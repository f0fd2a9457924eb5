//! Effect of a write on other managers: changed fields are removed from their sets, each in the manager's own version.
//! Like structured-merge-diff's merge.Updater.

use super::managers::{ManagedFields, Manager};
use super::reconcile::reconcile;
use super::{Comparison, FieldSet, Versions};
use crate::types::Struct;
use pintle_meta::{Str, Value};

/// Write of an object, with everything that managed fields depend on.
pub struct Write<'a> {
    /// Versions of the resource.
    pub versions: &'a dyn Versions,
    /// Type of the documents.
    pub schema: &'a Struct,
    /// Group and version of the documents.
    pub api_version: &'a str,
    /// Field manager.
    pub manager: &'a str,
    /// Subresource, or "".
    pub subresource: &'a str,
    /// Fields that this write cannot change. Their differences are ignored.
    pub ignored: &'a FieldSet,
    /// Current time in the format of metadata.
    pub now: &'a str,
}

/// Managed fields cannot be computed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ManagedFieldsError(pub(super) String);

/// Fields that a write takes from other managers.
#[derive(Debug, Default, PartialEq)]
pub struct Conflicts(pub(super) Vec<(Manager, FieldSet)>);

impl Write<'_> {
    /// Identity of the manager.
    pub(super) fn writer(&self, applies: bool) -> Manager {
        Manager {
            name: if self.manager.is_empty() { "unknown".into() } else { self.manager.into() },
            applies,
            api_version: if applies { Str::new() } else { self.api_version.into() },
            subresource: self.subresource.into(),
        }
    }

    /// The document in version `to`, with its type; `None` if the version is unknown or needs a conversion that is not
    /// possible.
    ///
    /// # Errors
    /// The document does not match its type.
    pub(super) fn in_version(
        &self,
        document: &Value,
        to: &str,
    ) -> Result<Option<(std::sync::Arc<Struct>, Value)>, ManagedFieldsError> {
        let is_reachable = to == self.api_version || self.versions.can_convert();
        let Some(schema) = self.versions.schema(to).filter(|_| is_reachable) else { return Ok(None) };
        let converted = match to == self.api_version {
            true => document.clone(),
            false => {
                self.versions.convert(document.clone(), self.api_version, to).map_err(ManagedFieldsError)?
            }
        };
        Ok(Some((schema, converted)))
    }
}

/// Updates the sets of all managers to the current schema, and removes managers of unknown versions. Returns whether
/// anything changed.
pub(super) fn reconcile_all(write: &Write<'_>, managers: &mut ManagedFields) -> bool {
    let mut is_changed = false;
    managers.0.retain(|_, owned| {
        let schema = match owned.api_version == write.api_version {
            true => None,
            false => match write.versions.schema(&owned.api_version) {
                Some(schema) => Some(schema),
                None => {
                    is_changed = true;
                    return false;
                }
            },
        };
        if let Some(fields) = reconcile(&owned.fields, schema.as_deref().unwrap_or(write.schema)) {
            owned.fields = fields;
            is_changed = true;
        }
        true
    });
    is_changed
}

/// Changes of a write by version.
pub(super) struct Changes {
    /// In the version of the write.
    pub(super) in_write_version: Comparison,
    others: Vec<(Str, Comparison)>,
}

impl Changes {
    /// Changes between `live` and `after`, in the version of the write and of each of `managers`.
    pub(super) fn find(
        write: &Write<'_>,
        live: &Value,
        after: &Value,
        managers: &ManagedFields,
    ) -> Result<Changes, ManagedFieldsError> {
        let compare = |schema: &Struct, live: &Value, after: &Value| match Comparison::of(schema, live, after)
        {
            Ok(comparison) => Ok(comparison.without(write.ignored)),
            Err(error) => Err(ManagedFieldsError(format!("failed to compare objects: {error}"))),
        };
        let mut changes =
            Changes { in_write_version: compare(write.schema, live, after)?, others: Vec::new() };
        for owned in managers.0.values() {
            let version = &owned.api_version;
            if version == write.api_version || changes.others.iter().any(|(have, _)| have == version) {
                continue;
            }
            let (before, after) = (write.in_version(live, version)?, write.in_version(after, version)?);
            if let (Some((schema, live)), Some((_, after))) = (before, after) {
                changes.others.push((version.clone(), compare(&schema, &live, &after)?));
            }
        }
        Ok(changes)
    }

    fn in_version(&self, write: &Write<'_>, version: &str) -> Option<&Comparison> {
        if version == write.api_version {
            return Some(&self.in_write_version);
        }
        self.others.iter().find(|(have, _)| have == version).map(|(_, comparison)| comparison)
    }

    /// Modified or added fields that other managers than `writer` own.
    pub(super) fn conflicts(
        &self,
        write: &Write<'_>,
        managers: &ManagedFields,
        writer: &Manager,
    ) -> Conflicts {
        let others = managers.0.iter().filter(|(manager, _)| *manager != writer);
        let conflicts = others.filter_map(|(manager, owned)| {
            let changed = self.in_version(write, &owned.api_version)?;
            let modified = owned.fields.intersection(&changed.modified);
            let set = modified.union(owned.fields.intersection(&changed.added));
            (!set.is_empty()).then(|| (manager.clone(), set))
        });
        let mut conflicts = Conflicts(conflicts.collect());
        conflicts.0.sort_by_key(|(manager, _)| manager.identifier());
        conflicts
    }

    /// Removes the changed fields from all managers but `writer`. Managers without fields and those of unknown versions
    /// are removed.
    pub(super) fn take_from(
        &self,
        write: &Write<'_>,
        managers: &mut ManagedFields,
        writer: Option<&Manager>,
    ) {
        managers.0.retain(|manager, owned| {
            if Some(manager) != writer {
                let Some(changed) = self.in_version(write, &owned.api_version) else {
                    return !write.versions.can_convert();
                };
                let fields = std::mem::take(&mut owned.fields);
                let fields = fields.difference(&changed.modified).difference(&changed.added);
                owned.fields = fields.difference(&changed.removed);
            }
            !owned.fields.is_empty()
        });
    }
}
