//! Keeps the default FlowSchemas and priority levels as this version defines them. An administrator takes
//! over a suggested one by setting its annotation `apf.kubernetes.io/autoupdate-spec` to false.
//!
//! Upstream: ensurer.EnsureConfiguration, ensurer.RemoveUnwantedObjects

use super::{GROUP, LEVELS, SCHEMAS, list};
use pintle_flowcontrol::priority::{CATCH_ALL, EXEMPT};
use pintle_handlers::{ManagedLoopback, Server, loopback};
use pintle_meta::{Object, Status, Value};
use pintle_resources::{CachedResource, ResourceEndpoint};
use pintle_watchcache::Freshness;
use std::sync::Arc;

const MANAGER: &str = "api-priority-and-fairness-config-producer-v1";
const AUTO_UPDATE: [&str; 3] = ["metadata", "annotations", "apf.kubernetes.io/autoupdate-spec"];

/// Creates a default object, or restores it.
///
/// # Errors
/// Those of the writes, except a conflict: the next check sees what the other writer has left.
pub(in crate::background) async fn ensure(
    server: &Arc<Server>,
    endpoint: &ResourceEndpoint,
    default: &Value,
) -> Result<(), Status> {
    let client = ManagedLoopback { server, endpoint, manager: MANAGER };
    let written = match loopback::get_cached(server, endpoint, default).await? {
        None => client.create(default.clone()).await,
        Some(existing) => {
            let Some(revised) = revised(&existing, default) else { return Ok(()) };
            tracing::info!(resource = %endpoint.group_resource(), name = default.name(), "updating a default object");
            client.update(revised).await
        }
    };

    match written {
        Err(status) if status.code != 409 => Err(status),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Deletes the default objects of other versions. `is_default` gets a plural and a name.
pub(in crate::background) async fn remove_obsolete(
    server: &Arc<Server>,
    is_default: impl Fn(&str, &str) -> bool,
) {
    // FlowSchemas come first, so that none refers to a missing level.
    for plural in [SCHEMAS, LEVELS] {
        if let Err(status) = remove_from(server, plural, &is_default).await {
            tracing::warn!(resource = plural, %status, "removal of obsolete default objects failed; retrying");
        }
    }
}

async fn remove_from(
    server: &Arc<Server>,
    plural: &str,
    is_default: &impl Fn(&str, &str) -> bool,
) -> Result<(), Status> {
    let Some(endpoint) = server.served().preferred(GROUP, plural) else { return Ok(()) };
    let resource = CachedResource::new(&server.storage.cache, GROUP, plural);

    for object in list(&resource, Freshness::Any).await?.objects {
        if auto_update(&object) == Some(true) && !is_default(plural, object.name()) {
            tracing::info!(resource = plural, name = object.name(), "deleting an obsolete default object");
            loopback::delete(server, &endpoint, &object).await?;
        }
    }
    Ok(())
}

/// `existing` as it should be; `None` if it is.
fn revised(existing: &Value, default: &Value) -> Option<Value> {
    let is_mandatory = [EXEMPT, CATCH_ALL].contains(&default.name());
    // Without the annotation, an object is ours until somebody changes it.
    let is_ours = is_mandatory || auto_update(existing).unwrap_or(existing.generation() == 1);

    let mut revised = existing.clone();
    if is_ours && !has_spec_of(existing, default) {
        *revised.entry_at(&["spec"])? = default.get("spec")?.clone();
    }
    if auto_update(existing) != Some(is_ours) {
        *revised.entry_at(&AUTO_UPDATE)? = is_ours.to_string().into();
    }

    if revised == *existing { None } else { Some(revised) }
}

/// The shares of the exempt level, and what it lends, are the administrator's to choose.
fn has_spec_of(existing: &Value, default: &Value) -> bool {
    let mut expected = default.clone();
    if let Some(chosen) = existing.at(&["spec", "exempt"])
        && default.name() == EXEMPT
        && let Some(slot) = expected.entry_at(&["spec", "exempt"])
    {
        *slot = chosen.clone();
    }
    existing.get("spec") == expected.get("spec")
}

/// The annotation, in the spellings of Go's `strconv.ParseBool`.
fn auto_update(object: &Value) -> Option<bool> {
    match object.text_at(&AUTO_UPDATE) {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use serde_json::json;

    fn level(name: &str, annotation: &str, generation: i64, spec: &str) -> Value {
        let metadata = Value::from([("name", name.into()), ("generation", generation.into())]);
        let mut level = Value::from([("metadata", metadata), ("spec", parse(spec.as_bytes()).unwrap())]);
        if !annotation.is_empty() {
            *level.entry_at(&AUTO_UPDATE).unwrap() = annotation.into();
        }
        level
    }

    #[test]
    fn annotation_and_generation_decide_whose_spec_it_is() {
        const DEFAULT: &str = r#"{"limited":{"nominalConcurrencyShares":5}}"#;
        const CHANGED: &str = r#"{"limited":{"nominalConcurrencyShares":9}}"#;

        for (name, annotation, generation, spec, expected) in [
            ("system", "true", 1, DEFAULT, None),
            ("system", "True", 2, CHANGED, Some(("True", DEFAULT))),
            ("system", "false", 2, CHANGED, None),
            ("system", "", 1, CHANGED, Some(("true", DEFAULT))),
            ("system", "", 2, CHANGED, Some(("false", CHANGED))),
            ("system", "maybe", 2, CHANGED, Some(("false", CHANGED))),
            ("catch-all", "false", 2, CHANGED, Some(("true", DEFAULT))),
        ] {
            let existing = level(name, annotation, generation, spec);
            let expected = expected.map(|(annotation, spec)| level(name, annotation, generation, spec));
            assert_eq!(revised(&existing, &level(name, "true", 0, DEFAULT)), expected, "{existing:?}");
        }
    }

    #[test]
    fn exempt_level_keeps_its_shares() {
        let shares = |shares: i64| {
            level(EXEMPT, "true", 2, &json!({"exempt": {"nominalConcurrencyShares": shares}}).to_string())
        };
        assert_eq!(revised(&shares(10), &shares(0)), None);
    }
}
