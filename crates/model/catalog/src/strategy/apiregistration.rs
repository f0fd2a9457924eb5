//! Strategy of APIService, in apiregistration.k8s.io.

use crate::cells::{condition, is_set, non_null_at};
use crate::fields::{definition, set_at};
use pintle_meta::Value;
use pintle_meta::time::Time;
use pintle_schema::{Strategy, ValidationContext};

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "APIService" => Some(Box::new(ApiService)),
        _ => None,
    }
}

/// apiregistration.k8s.io APIService.
#[derive(Debug)]
struct ApiService;

impl Strategy for ApiService {
    fn unreset_metadata(&self) -> &'static [&'static str] {
        &["generateName", "uid", "deletionTimestamp", "deletionGracePeriodSeconds"]
    }

    /// APIs that this server serves are available at once.
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        if is_set(object, &["spec", "service"]) {
            return;
        }

        let ty = definition("io.k8s.kube-aggregator.pkg.apis.apiregistration.v1.APIService");
        let condition = Value::from([
            ("type", "Available".into()),
            ("status", "True".into()),
            ("lastTransitionTime", Time::from_unix(ctx.now_unix_seconds).to_value()),
            ("reason", "Local".into()),
            ("message", "Local APIServices are always available".into()),
        ]);
        set_at(ty, object, &["status", "conditions"], Value::from_iter([condition]));
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let service = match non_null_at(object, &["spec", "service"]) {
            Some(service) => format!("{}/{}", service.text_at(&["namespace"]), service.text_at(&["name"])),
            None => "Local".to_owned(),
        };
        vec![service.into(), available(object).into()]
    }

    fn status_has_table(&self) -> bool {
        false
    }
}

/// Status of the condition Available, with the reason if it is not true.
fn available(object: &Value) -> String {
    let Some(condition) = condition(object, "Available") else { return "Unknown".to_owned() };
    match (condition.text_at(&["status"]), condition.text_at(&["reason"])) {
        ("True", _) => "True".to_owned(),
        (status, "") => status.to_owned(),
        (status, reason) => format!("{status} ({reason})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &ApiService,
            &[
                (r#"{"spec":{},"status":{}}"#, r#"["Local","Unknown"]"#),
                (
                    r#"{"spec":{"service":{"namespace":"n","name":"s"}},"status":{"conditions":[
                        {"type":"Available","status":"True","reason":"Passed"}]}}"#,
                    r#"["n/s","True"]"#,
                ),
                (
                    r#"{"spec":{},"status":{"conditions":[
                        {"type":"Available","status":"False","reason":"MissingEndpoints"}]}}"#,
                    r#"["Local","False (MissingEndpoints)"]"#,
                ),
            ],
        );
    }
}
