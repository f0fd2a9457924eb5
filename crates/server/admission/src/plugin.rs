//! Interfaces of admission plugins. A plugin is mutating, validating, or both; each phase is a pure function.

use super::{Attributes, Lister};
use pintle_meta::{Status, Value};
use std::fmt::Debug;
use std::sync::Arc;

/// Mutating admission plugin. Runs before the object is prepared and validated. Upstream:
/// admission.MutationInterface
pub trait Mutates: Debug + Send + Sync {
    /// Changes `object`, which is in canonical form and must stay in it; null for a delete.
    ///
    /// # Errors
    /// The rejection.
    fn mutate(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection>;
}

/// Validating admission plugin. Runs on valid objects, before they are stored. Upstream:
/// admission.ValidationInterface
pub trait Validates: Debug + Send + Sync {
    /// Checks `object`; null for a delete.
    ///
    /// # Errors
    /// The rejection.
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        object: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection>;
}

/// A started plugin, as the chains of the two phases get it.
#[derive(Clone, Debug)]
pub struct PluginPhases {
    pub(super) mutating: Option<Arc<dyn Mutates>>,
    pub(super) validating: Option<Arc<dyn Validates>>,
}

impl PluginPhases {
    pub(super) fn mutating(plugin: impl Mutates + 'static) -> PluginPhases {
        PluginPhases { mutating: Some(Arc::new(plugin)), validating: None }
    }

    pub(super) fn validating(plugin: impl Validates + 'static) -> PluginPhases {
        PluginPhases { mutating: None, validating: Some(Arc::new(plugin)) }
    }

    pub(super) fn both(plugin: impl Mutates + Validates + 'static) -> PluginPhases {
        let plugin = Arc::new(plugin);
        PluginPhases {
            mutating: Some(Arc::<_>::clone(&plugin) as Arc<dyn Mutates>),
            validating: Some(plugin),
        }
    }
}

/// Rejection of a request by a plugin. It may be based on stale objects.
#[derive(Clone, Debug, PartialEq)]
pub struct Rejection {
    /// Response for the client.
    pub status: Status,
    /// Whether the plugins run again before the rejection is returned.
    pub retry: Retry,
}

/// When a rejection is final.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Once it is based on a consistent read of all objects that the plugins have read.
    WithCurrentObjects,
    /// After some waiting, because a controller is about to create the missing object.
    AfterWaiting,
    /// At once: it does not depend on other objects, and the plugin must not run twice.
    Never,
}

impl Rejection {
    /// Marks the rejection as caused by a missing object that a controller is about to create.
    #[must_use]
    pub fn early(self) -> Rejection {
        Rejection { retry: Retry::AfterWaiting, ..self }
    }
}

impl From<Status> for Rejection {
    fn from(status: Status) -> Rejection {
        Rejection { status, retry: Retry::WithCurrentObjects }
    }
}
