//! ResourceClaim and ResourceClaimTemplate.

use super::claim_features::{SPEC_FIELDS, STATUS_FIELDS};
use super::{convert, requests};
use crate::cells::is_set;
use crate::strategy::gated_fields::{drop_gated, drop_gated_below};
use pintle_meta::{Str, Value};
use pintle_schema::{FieldMask, Strategy, ValidationContext};
use std::collections::HashSet;

const REQUESTS: [&str; 3] = ["spec", "devices", "requests"];
const REQUESTS_OF_TEMPLATE: [&str; 4] = ["spec", "spec", "devices", "requests"];
/// Allocated devices.
const ALLOCATED: [&str; 4] = ["status", "allocation", "devices", "results"];
/// Device status that drivers report.
const DEVICE_STATUSES: [&str; 2] = ["status", "devices"];

/// resource.k8s.io ResourceClaim.
#[derive(Debug)]
pub(super) struct ResourceClaim;

impl Strategy for ResourceClaim {
    fn set_defaults(&self, version: &str, object: &mut Value) {
        requests::default_requests(version, object, &REQUESTS);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::Whole)])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec"], &SPEC_FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec"], &SPEC_FIELDS, object, Some(old), ctx.gates);
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&STATUS_FIELDS, object, Some(old), ctx.gates);
        drop_deallocated_status_devices(object, old);
    }

    fn convert(&self, from: &str, to: &str, object: &mut Value) {
        convert::requests(from, to, object, &REQUESTS);
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![state(object).into()]
    }

    fn status_has_table(&self) -> bool {
        false
    }
}

/// resource.k8s.io ResourceClaimTemplate.
#[derive(Debug)]
pub(super) struct ResourceClaimTemplate;

impl Strategy for ResourceClaimTemplate {
    fn set_defaults(&self, version: &str, object: &mut Value) {
        requests::default_requests(version, object, &REQUESTS_OF_TEMPLATE);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        FieldMask::At(&[("spec", FieldMask::Whole)])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec", "spec"], &SPEC_FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated_below(&["spec", "spec"], &SPEC_FIELDS, object, Some(old), ctx.gates);
    }

    fn convert(&self, from: &str, to: &str, object: &mut Value) {
        convert::requests(from, to, object, &REQUESTS_OF_TEMPLATE);
    }
}

/// Drops the status of devices that an update deallocates.
fn drop_deallocated_status_devices(claim: &mut Value, old: &Value) {
    let identity = |device: &Value| {
        ["driver", "pool", "device", "shareID"].map(|member| Str::from(device.text_at(&[member])))
    };
    let identities =
        |claim: &Value| claim.items_at(&ALLOCATED).iter().map(identity).collect::<HashSet<[Str; 4]>>();

    let allocated = identities(claim);
    let deallocated: HashSet<[Str; 4]> =
        identities(old).into_iter().filter(|device| !allocated.contains(device)).collect();

    let statuses = claim.items_at(&DEVICE_STATUSES);
    let kept: Value =
        statuses.iter().filter(|device| !deallocated.contains(&identity(device))).cloned().collect();
    if kept.as_list().is_some_and(|kept| kept.len() < statuses.len())
        && let Some(entry) = claim.entry_at(&DEVICE_STATUSES)
    {
        *entry = kept;
    }
}

fn state(object: &Value) -> String {
    let is_deleted = is_set(object, &["metadata", "deletionTimestamp"]);

    let mut states = Vec::new();
    if is_deleted {
        states.push("deleted");
    }
    if is_set(object, &["status", "allocation"]) {
        states.push("allocated");
        if !object.items_at(&["status", "reservedFor"]).is_empty() {
            states.push("reserved");
        }
    } else if !is_deleted {
        states.push("pending");
    }
    states.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn deallocation_drops_device_status() {
        let claim = |allocated: &[&str], statuses: &[&str]| {
            let list = |names: &[&str]| {
                let device =
                    |name: &&str| json_text!({"driver": "d", "pool": "p", "device": quoted!("{name}")});
                names.iter().map(device).collect::<Vec<_>>().join(",")
            };
            let allocated = list(allocated);
            let statuses = list(statuses);
            let text = json_text!({
                "status": {"allocation": {"devices": {"results": [allocated]}}, "devices": [statuses]}
            });
            parse(text.as_bytes()).unwrap()
        };

        let old = claim(&["a", "b"], &["a", "b"]);
        // Devices that were never allocated stay, so that validation rejects them.
        for (allocated, statuses, kept) in [
            (&["a", "b"][..], &["a", "b"][..], &["a", "b"][..]),
            (&["b"], &["a", "b", "x"], &["b", "x"]),
            (&[], &["a", "b"], &[]),
        ] {
            let mut updated = claim(allocated, statuses);
            ResourceClaim.prepare_for_subresource_update(&mut updated, &old, &ValidationContext::default());
            assert_eq!(updated, claim(allocated, kept));
        }
    }

    #[test]
    fn derived_attributes_are_dropped_unless_they_are_stored() {
        let claim = |request: &str| {
            parse(json_text!({"spec": {"devices": {"requests": [request]}}}).as_bytes()).unwrap()
        };

        for (sent, dropped) in [
            (r#"{"derivedAttributes":[{}]}"#, "{}"),
            (r#"{"exactly":{"derivedAttributes":[{}]}}"#, r#"{"exactly":{}}"#),
            (r#"{"firstAvailable":[{"derivedAttributes":[{}]}]}"#, r#"{"firstAvailable":[{}]}"#),
        ] {
            for old in [sent, dropped] {
                let mut updated = claim(sent);
                ResourceClaim.prepare_for_update(&mut updated, &claim(old), &ValidationContext::default());
                assert_eq!(updated, claim(old));
            }
        }
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ResourceClaim,
            &[
                (r#"{"metadata":{},"spec":{},"status":{}}"#, r#"["pending"]"#),
                (r#"{"metadata":{"deletionTimestamp":"x"},"status":{}}"#, r#"["deleted"]"#),
                (r#"{"metadata":{},"status":{"allocation":{}}}"#, r#"["allocated"]"#),
                (
                    r#"{"metadata":{"deletionTimestamp":"x"},"status":{"allocation":{},"reservedFor":[{}]}}"#,
                    r#"["deleted,allocated,reserved"]"#,
                ),
            ],
        );
    }
}
