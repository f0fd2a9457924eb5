//! CSIDriver.

use crate::cells::{is_set, joined};
use pintle_meta::Value;
use pintle_schema::{Strategy, ValidationContext};

/// Field whose feature gate is off.
const DISABLED: [&str; 2] = ["spec", "preventPodSchedulingIfMissing"];

/// storage.k8s.io CSIDriver.
#[derive(Debug)]
pub(super) struct CsiDriver;

impl Strategy for CsiDriver {
    fn prepare_for_create(&self, object: &mut Value, _ctx: &ValidationContext<'_>) {
        object.take_at(&DISABLED);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        if !is_set(old, &DISABLED) {
            object.take_at(&DISABLED);
        }
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let flag = |name: &str, unset: bool| {
            Value::Bool(object.at(&["spec", name]).and_then(Value::as_bool).unwrap_or(unset))
        };
        vec![
            flag("attachRequired", true),
            flag("podInfoOnMount", false),
            flag("storageCapacity", false),
            audiences(object).into(),
            flag("requiresRepublish", false),
            modes(object).into(),
        ]
    }
}

fn audiences(object: &Value) -> String {
    let requests = object.items_at(&["spec", "tokenRequests"]);
    if requests.is_empty() {
        return "<unset>".to_owned();
    }
    requests.iter().map(|request| request.text_at(&["audience"])).collect::<Vec<_>>().join(",")
}

fn modes(object: &Value) -> String {
    let modes = joined(object.items_at(&["spec", "volumeLifecycleModes"]), ",");
    if modes.is_empty() { "<none>".to_owned() } else { modes }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &CsiDriver,
            &[
                (r#"{"spec":{}}"#, r#"[true,false,false,"<unset>",false,"<none>"]"#),
                (
                    r#"{"spec":{"attachRequired":false,"podInfoOnMount":true,"storageCapacity":true,
                        "requiresRepublish":true,"tokenRequests":[{"audience":""},{"audience":"a"}],
                        "volumeLifecycleModes":["Persistent","Ephemeral"]}}"#,
                    r#"[false,true,true,",a",true,"Persistent,Ephemeral"]"#,
                ),
            ],
        );
    }
}
