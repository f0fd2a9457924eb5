//! ResourcePoolStatusRequest.

use crate::cells::{age, count_at, is_set};
use crate::feature_gates::Gate;
use crate::strategy::gated_fields::{GatedFields, drop_gated, gated};
use pintle_meta::{UngatedChange, Value};
use pintle_schema::{Strategy, ValidationContext};

/// Upstream: resourcepoolstatusrequest.dropDisabledDRAPartitionableDevicesTypeFields
const SPEC_FIELDS: [GatedFields; 1] =
    [gated(Gate::DRAPartitionableDevicesType, &["spec.defaultPartitionTypeAttribute"])];
/// 1.37 accepts these whatever its gates are. Earlier versions have neither the fields nor this gate.
const SUMMARIES: [GatedFields; 1] =
    [gated(Gate::DRAPartitionableDevicesType, &["status.pools.*.partitionSummary|shareableSummary"])];

/// resource.k8s.io ResourcePoolStatusRequest.
#[derive(Debug)]
pub(super) struct ResourcePoolStatusRequest;

impl Strategy for ResourcePoolStatusRequest {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_gated(&SPEC_FIELDS, object, None, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_gated(&SPEC_FIELDS, object, Some(old), ctx.gates);
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        if !UngatedChange::PoolStatusHasSummaries.applies(ctx.gates) {
            drop_gated(&SUMMARIES, object, Some(old), ctx.gates);
        }
    }

    fn status_has_table(&self) -> bool {
        false
    }

    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        let has_status = is_set(object, &["status"]);
        let terminal = terminal_condition(object);
        let terminal_type = terminal.map(|condition| condition.text_at(&["type"]));
        let pools = object.items_at(&["status", "pools"]);
        let pool_count = count_at(object, &["status", "poolCount"]);

        let mut cells: Vec<Value> = if has_status && terminal_type != Some("Failed") {
            vec![
                sum(pools, "totalDevices").into(),
                sum(pools, "availableDevices").into(),
                sum(pools, "allocatedDevices").into(),
                sum(pools, "unavailableDevices").into(),
                errors(pools).into(),
            ]
        } else {
            vec!["-".into(); 5]
        };

        let completed = match terminal {
            Some(condition) if terminal_type == Some("Complete") => {
                age(condition.get("lastTransitionTime"), now_unix_seconds)
            }
            _ => "<none>".to_owned(),
        };
        cells.push(pool_count.into());
        cells.push(state(terminal_type, pools.len(), pool_count).into());
        cells.push(completed.into());
        cells
    }
}

/// The first terminal condition that is true.
fn terminal_condition(object: &Value) -> Option<&Value> {
    object.items_at(&["status", "conditions"]).iter().find(|condition| {
        matches!(condition.text_at(&["type"]), "Complete" | "Failed")
            && condition.text_at(&["status"]) == "True"
    })
}

fn state(terminal_type: Option<&str>, listed: usize, pool_count: i64) -> String {
    match terminal_type {
        Some("Complete") if i64::try_from(listed).is_ok_and(|listed| listed < pool_count) => {
            format!("Complete ({listed}/{pool_count} pools)")
        }
        Some(kind) => kind.to_owned(),
        None => "Pending".to_owned(),
    }
}

fn sum(pools: &[Value], name: &str) -> String {
    pools.iter().filter_map(|pool| pool.get(name)?.as_int()).sum::<i64>().to_string()
}

fn errors(pools: &[Value]) -> String {
    let has_error = |pool: &&Value| pool.get("validationError").is_some_and(|error| !error.is_null());
    pools.iter().filter(has_error).count().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ResourcePoolStatusRequest,
            &[
                (r#"{"spec":{}}"#, r#"["-","-","-","-","-",0,"Pending","<none>"]"#),
                (
                    r#"{"status":{"poolCount":3,"pools":[{"totalDevices":4,"availableDevices":1,
                        "allocatedDevices":2,"unavailableDevices":1},{"totalDevices":1,"validationError":"e"}],
                        "conditions":[{"type":"Complete","status":"True",
                        "lastTransitionTime":"1970-01-01T00:15:00Z"}]}}"#,
                    r#"["5","1","2","1","1",3,"Complete (2/3 pools)","100s"]"#,
                ),
                (
                    r#"{"status":{"poolCount":1,"conditions":[{"type":"Failed","status":"True"}]}}"#,
                    r#"["-","-","-","-","-",1,"Failed","<none>"]"#,
                ),
            ],
        );
    }
}
