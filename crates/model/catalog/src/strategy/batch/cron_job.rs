//! CronJob: its pod template gets defaults, its job template does not.

use super::job::drop_scheduling;
use crate::cells::{age, is_set, text_or};
use crate::feature_gates::FeatureGates;
use crate::strategy::pod_features::drop_disabled;
use crate::strategy::pod_template::{self, default_template, names_and_images};
use pintle_meta::Value;
use pintle_schema::{FieldMask, Strategy, ValidationContext};

/// Path of the pod template.
const TEMPLATE: [&str; 4] = ["spec", "jobTemplate", "spec", "template"];
/// Path of the pod spec.
const POD_SPEC: [&str; 5] = ["spec", "jobTemplate", "spec", "template", "spec"];
const SCHEDULING: &str = "spec.jobTemplate.spec.scheduling";
const LAST_SCHEDULE: [&str; 2] = ["status", "lastScheduleTime"];

/// batch CronJob.
#[derive(Debug, Default)]
pub(in crate::strategy) struct CronJob {
    pub(in crate::strategy) gates: FeatureGates,
}

impl Strategy for CronJob {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        default_template(object, &TEMPLATE, self.gates);
    }

    fn defaulting_inputs(&self) -> FieldMask {
        const JOB: FieldMask =
            FieldMask::At(&[("spec", FieldMask::At(&[("template", pod_template::INPUTS)]))]);
        FieldMask::At(&[("spec", FieldMask::At(&[("jobTemplate", JOB)]))])
    }

    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        drop_scheduling(object, None, SCHEDULING);
        drop_disabled(object, None, &POD_SPEC, ctx.gates);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        drop_scheduling(object, Some(old), SCHEDULING);
        drop_disabled(object, Some(old), &POD_SPEC, ctx.gates);
    }

    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        let zone = text_or(object, &["spec", "timeZone"], "<none>");
        let suspend = match object["spec"]["suspend"].as_bool() {
            Some(true) => "True",
            Some(false) => "False",
            None => "<unset>",
        };
        let last_schedule = if is_set(object, &LAST_SCHEDULE) {
            age(object.at(&LAST_SCHEDULE), now_unix_seconds)
        } else {
            "<none>".to_owned()
        };
        let [names, images] = names_and_images(object.at(&POD_SPEC));

        vec![zone.into(), suspend.into(), last_schedule.into(), names, images]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &CronJob::default(),
            &[
                (r#"{"spec":{"suspend":false},"status":{}}"#, r#"["<none>","False","<none>","",""]"#),
                (
                    r#"{"spec":{"suspend":true,"timeZone":"Etc/UTC","jobTemplate":{"spec":{"template":{"spec":
                        {"containers":[{"name":"c","image":"i"}]}}}}},"status":{"lastScheduleTime":"1970-01-01T00:16:30Z"}}"#,
                    r#"["Etc/UTC","True","10s","c","i"]"#,
                ),
            ],
        );
    }
}
