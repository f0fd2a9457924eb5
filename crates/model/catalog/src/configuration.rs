//! Types of the files that configure an API server, such as AuthorizationConfiguration.

use crate::load::types::Definitions;
use pintle_meta::{KubernetesVersion, Str};
use pintle_schema::Struct;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

/// Type of a configuration file by its kind; `None` if it is unknown.
pub fn configuration(kind: &str) -> Option<&'static Struct> {
    static TYPES: LazyLock<HashMap<Str, Arc<Struct>>> = LazyLock::new(|| {
        let definitions =
            Definitions::read(include_str!("../data/configuration.facts"), "", KubernetesVersion::NEWEST);
        definitions.kinds.into_iter().map(|(kind, ty)| (kind.kind, ty)).collect()
    });
    TYPES.get(kind).map(Arc::as_ref)
}
