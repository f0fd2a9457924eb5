//! Fields of pod specs whose feature gates are off: they are dropped, unless the old object has them.

use crate::cells::is_set;
use crate::fields::{at_mut, items_mut};
use pintle_meta::Value;

/// Lists of containers of a pod spec.
const CONTAINERS: [&str; 3] = ["containers", "initContainers", "ephemeralContainers"];

/// Sources of projected volumes whose feature gates are off.
const SOURCES: [&str; 2] = ["clusterTrustBundle", "podCertificate"];

/// Drops the fields from the pod spec at `path` of `object`, which replaces `old`.
pub(super) fn drop_disabled(object: &mut Value, old: Option<&Value>, path: &[&str]) {
    let before = old.and_then(|old| old.at(path));
    let Some(spec) = object.at(path) else { return };
    let in_use = |uses: fn(&Value) -> bool| before.is_some_and(uses);
    let signals = uses_stop_signal(spec) && !in_use(uses_stop_signal);
    let group = uses_scheduling_group(spec) && !in_use(uses_scheduling_group);
    let sources = SOURCES
        .map(|source| uses_source(spec, source) && !before.is_some_and(|old| uses_source(old, source)));
    if !(signals || group || sources.contains(&true)) {
        return;
    }
    let Some(spec) = at_mut(object, path) else { return };
    if signals {
        for list in CONTAINERS {
            items_mut(spec, &[list]).iter_mut().for_each(drop_stop_signal);
        }
    }
    if group {
        spec.take_at(&["schedulingGroup"]);
    }
    for (source, _) in SOURCES.iter().zip(sources).filter(|(_, dropped)| *dropped) {
        for volume in items_mut(spec, &["volumes"]) {
            items_mut(volume, &["projected", "sources"])
                .iter_mut()
                .for_each(|item| drop(item.take_at(&[source])));
        }
    }
}

/// Also drops a lifecycle that has no other field.
fn drop_stop_signal(container: &mut Value) {
    let signal = container.take_at(&["lifecycle", "stopSignal"]);
    if signal.is_some() && container["lifecycle"].is_empty() {
        container.take_at(&["lifecycle"]);
    }
}

fn uses_stop_signal(spec: &Value) -> bool {
    let uses = |container: &Value| is_set(container, &["lifecycle", "stopSignal"]);
    CONTAINERS.iter().any(|list| spec.items_at(&[list]).iter().any(uses))
}

fn uses_scheduling_group(spec: &Value) -> bool {
    is_set(spec, &["schedulingGroup"])
}

fn uses_source(spec: &Value, source: &str) -> bool {
    let mut sources =
        spec.items_at(&["volumes"]).iter().flat_map(|volume| volume.items_at(&["projected", "sources"]));
    sources.any(|item| is_set(item, &[source]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    const SPEC: &str = r#"{"containers":[{"lifecycle":{"stopSignal":"SIGINT"}}],"schedulingGroup":{},"volumes":[{"projected":{"sources":[{"podCertificate":{}}]}}]}"#;

    #[test]
    fn drops_disabled_fields_unless_old_object_has_them() {
        let spec = parse(SPEC.as_bytes()).unwrap();
        let mut made = spec.clone();
        drop_disabled(&mut made, None, &[]);
        assert_eq!(
            String::from_utf8(to_json(&made)).unwrap(),
            r#"{"containers":[{}],"volumes":[{"projected":{"sources":[{}]}}]}"#
        );
        let mut kept = spec.clone();
        drop_disabled(&mut kept, Some(&spec), &[]);
        assert_eq!(kept, spec);
    }
}
