//! DeviceTaintRule.

use crate::cells::{age, is_set};
use crate::fields::{at_mut, definition, set};
use pintle_meta::time::Time;
use pintle_meta::{UngatedChange, Value};
use pintle_schema::{Strategy, ValidationContext};

const TAINT: [&str; 2] = ["spec", "taint"];
const EFFECT: [&str; 3] = ["spec", "taint", "effect"];
const ADDED: [&str; 3] = ["spec", "taint", "timeAdded"];
/// Versions that keep their lenient updates and their response to deletes.
const LEGACY_VERSIONS: [&str; 2] = ["v1alpha3", "v1beta2"];

/// resource.k8s.io DeviceTaintRule.
#[derive(Debug)]
pub(super) struct DeviceTaintRule;

impl Strategy for DeviceTaintRule {
    fn set_default_times(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        if let Some(taint) = at_mut(object, &TAINT) {
            set_time_added(taint, ctx);
        }
    }

    /// Admission may have removed the time.
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        self.set_default_times(object, ctx);
    }

    /// A changed effect gets a new time, unless the client sets one.
    fn prepare_for_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        let renews_time = UngatedChange::TaintEffectRenewsTimeAdded.applies(ctx.gates);
        if renews_time && object.at(&EFFECT) != old.at(&EFFECT) && object.at(&ADDED) == old.at(&ADDED) {
            object.take_at(&ADDED);
        }
        self.set_default_times(object, ctx);
    }

    /// Upstream: devicetaintrule.deviceTaintRuleStrategy.AllowUnconditionalUpdate
    fn needs_resource_version_in(&self, version: &str) -> bool {
        !LEGACY_VERSIONS.contains(&version)
    }

    /// Upstream: devicetaintrule/storage.NewRESTv1
    fn delete_returns_status_in(&self, version: &str) -> bool {
        !LEGACY_VERSIONS.contains(&version)
    }

    fn status_has_table(&self) -> bool {
        false
    }

    fn table_cells(&self, object: &Value, now_unix_seconds: i64) -> Vec<Value> {
        let added = object.at(&ADDED).filter(|time| !time.is_null());
        vec![added.map_or_else(String::new, |time| age(Some(time), now_unix_seconds)).into()]
    }
}

/// Sets the missing `timeAdded` of a device taint to now.
pub(super) fn set_time_added(taint: &mut Value, ctx: &ValidationContext<'_>) {
    if !is_set(taint, &["timeAdded"]) {
        let now = Time::from_unix(ctx.now_unix_seconds).to_value();
        set(definition("io.k8s.api.resource.v1.DeviceTaint"), taint, "timeAdded", now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;
    use pintle_meta::value::parse;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn sets_time_of_changed_effect() {
        let rule = |effect: &str, second: &str| {
            let added =
                if second.is_empty() { "null".into() } else { format!(r#""1970-01-01T00:00:0{second}Z""#) };
            let taint = json_text!({"effect": quoted!("{effect}"), "timeAdded": added});
            parse(json_text!({"spec": {"taint": taint}}).as_bytes()).unwrap()
        };
        let ctx = ValidationContext { now_unix_seconds: 9, ..ValidationContext::default() };

        for (effect, sent, expected) in [
            ("None", "1", "1"),
            ("None", "", "9"),
            ("None", "2", "2"),
            ("NoExecute", "1", "9"),
            ("NoExecute", "2", "2"),
        ] {
            let mut updated = rule(effect, sent);
            DeviceTaintRule.prepare_for_update(&mut updated, &rule("None", "1"), &ctx);
            assert_eq!(updated, rule(effect, expected), "{effect} since {sent}");
        }
    }

    #[test]
    fn table_cells_match_kube_apiserver() {
        check(
            &DeviceTaintRule,
            &[
                (r#"{"spec":{"taint":{}}}"#, r#"[""]"#),
                (r#"{"spec":{"taint":{"timeAdded":"1970-01-01T00:16:30Z"}}}"#, r#"["10s"]"#),
            ],
        );
    }
}
