//! Strategies of certificates.k8s.io: CertificateSigningRequest with its requesting user and the times of its
//! conditions, ClusterTrustBundle and PodCertificateRequest.

use crate::cells::{condition, non_empty_or};
use crate::fields::{definition, items_mut, keep_metadata, keep_status, set, set_at};
use pintle_meta::time::{Duration, Time, human_duration};
use pintle_meta::{Map, Value};
use pintle_schema::validation::UserInfo;
use pintle_schema::{Strategy, ValidationContext};
use std::collections::HashMap;

const CONDITIONS: [&str; 2] = ["status", "conditions"];

const POD_REQUEST_TYPE: &str = "io.k8s.api.certificates.v1beta1.PodCertificateRequest";

/// Strategy of a kind in this group; `None` for the default one.
pub(super) fn of(kind: &str) -> Option<Box<dyn Strategy>> {
    match kind {
        "CertificateSigningRequest" => Some(Box::new(CertificateSigningRequest)),
        "ClusterTrustBundle" => Some(Box::new(ClusterTrustBundle)),
        "PodCertificateRequest" => Some(Box::new(PodCertificateRequest)),
        _ => None,
    }
}

/// certificates.k8s.io CertificateSigningRequest.
#[derive(Debug)]
struct CertificateSigningRequest;

impl Strategy for CertificateSigningRequest {
    fn prepare_for_create(&self, object: &mut Value, ctx: &ValidationContext<'_>) {
        set_requester(object, &ctx.user);
    }

    /// Sets the times of conditions. An update of the status cannot change the approval.
    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, ctx: &ValidationContext<'_>) {
        if ctx.subresource == "status" {
            for ty in ["Approved", "Denied"] {
                preserve_condition_instances(object, old, ty);
            }
        }
        populate_condition_timestamps(object, old, ctx.now_unix_seconds);
    }

    /// Signers set the condition Failed through `status`, which does not own the list.
    fn resets_field(&self, subresource: &str, member: &str) -> bool {
        (subresource, member) != ("status", "status.conditions")
    }

    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let requested = object.at(&["spec", "expirationSeconds"]).and_then(Value::as_int);
        let duration = requested.and_then(Duration::from_seconds).map(human_duration);
        vec![
            non_empty_or(object, &["spec", "signerName"], "<none>").into(),
            duration.unwrap_or_else(|| "<none>".to_owned()).into(),
            signing_request_state(object).into(),
        ]
    }
}

/// Sets the requesting user, which clients cannot choose.
fn set_requester(object: &mut Value, requester: &UserInfo<'_>) {
    let ty = definition("io.k8s.api.certificates.v1.CertificateSigningRequest");
    let texts = |texts: &[String]| texts.iter().map(|text| Value::from(text.as_str())).collect::<Value>();
    let mut extra: Map =
        requester.extra.iter().map(|(key, values)| (key.as_str().into(), texts(values))).collect();
    extra.sort();

    for (member, value) in [
        ("username", requester.name.into()),
        ("uid", requester.uid.into()),
        ("groups", texts(requester.groups)),
        ("extra", Value::Map(extra)),
    ] {
        object.take_at(&["spec", member]);
        if !value.is_empty() {
            set_at(ty, object, &["spec", member], value);
        }
    }
}

/// Restores the old conditions of a type if their number did not change.
fn preserve_condition_instances(object: &mut Value, old: &Value, ty: &str) {
    let has_type = |condition: &Value| condition.text_at(&["type"]) == ty;
    let old_conditions = old.items_at(&CONDITIONS).iter().filter(|condition| has_type(condition));
    let count = object.items_at(&CONDITIONS).iter().filter(|condition| has_type(condition)).count();
    // Validation rejects an update that adds or removes such a condition.
    if old_conditions.clone().count() != count {
        return;
    }

    let conditions = items_mut(object, &CONDITIONS).iter_mut().filter(|condition| has_type(condition));
    for (condition, old_condition) in conditions.zip(old_conditions) {
        *condition = old_condition.clone();
    }
}

/// Sets the times of the last update and of the last transition, if they are missing.
fn populate_condition_timestamps(object: &mut Value, old: &Value, now_unix_seconds: i64) {
    let ty = definition("io.k8s.api.certificates.v1.CertificateSigningRequestCondition");
    let now = Time::from_unix(now_unix_seconds).to_value();
    let is_unset = |condition: &Value, member: &str| condition.get(member).is_none_or(Value::is_null);

    // Of equal conditions the first one counts.
    let old_conditions = old.items_at(&CONDITIONS).iter().rev();
    let old_conditions = old_conditions.filter(|condition| !is_unset(condition, "lastTransitionTime"));
    let transition_times: HashMap<[&str; 2], &Value> =
        old_conditions.map(|condition| (identity(condition), &condition["lastTransitionTime"])).collect();

    for condition in items_mut(object, &CONDITIONS) {
        if is_unset(condition, "lastUpdateTime") {
            set(ty, condition, "lastUpdateTime", now.clone());
        }
        if is_unset(condition, "lastTransitionTime") {
            let time = transition_times.get(&identity(condition)).copied().unwrap_or(&now).clone();
            set(ty, condition, "lastTransitionTime", time);
        }
    }
}

/// Type and status of a condition.
fn identity(condition: &Value) -> [&str; 2] {
    ["type", "status"].map(|member| condition.text_at(&[member]))
}

/// Denied has priority over Approved.
fn signing_request_state(object: &Value) -> String {
    let has = |kind: &str| condition(object, kind).is_some();
    let approval = match (has("Denied"), has("Approved")) {
        (true, _) => "Denied",
        (false, true) => "Approved",
        (false, false) => "Pending",
    };

    let mut text = approval.to_owned();
    if has("Failed") {
        text.push_str(",Failed");
    }
    if !object.text_at(&["status", "certificate"]).is_empty() {
        text.push_str(",Issued");
    }
    text
}

/// certificates.k8s.io ClusterTrustBundle.
#[derive(Debug)]
struct ClusterTrustBundle;

impl Strategy for ClusterTrustBundle {
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        vec![non_empty_or(object, &["spec", "signerName"], "<none>").into()]
    }
}

/// certificates.k8s.io PodCertificateRequest.
#[derive(Debug)]
struct PodCertificateRequest;

impl Strategy for PodCertificateRequest {
    fn prepare_for_create(&self, object: &mut Value, _ctx: &ValidationContext<'_>) {
        keep_status(definition(POD_REQUEST_TYPE), object, None);
    }

    fn prepare_for_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        keep_status(definition(POD_REQUEST_TYPE), object, Some(old));
    }

    fn prepare_for_subresource_update(&self, object: &mut Value, old: &Value, _ctx: &ValidationContext<'_>) {
        keep_metadata(definition(POD_REQUEST_TYPE), object, old);
    }

    /// v1 lacks `pkixPublicKey` and `proofOfPossession`, which older kubelets send.
    fn loses_fields_in(&self, version: &str) -> bool {
        version == "v1"
    }

    /// The last terminal condition; validation allows only one.
    fn table_cells(&self, object: &Value, _now_unix_seconds: i64) -> Vec<Value> {
        let is_terminal =
            |condition: &'_ Value| matches!(condition_type(condition), "Issued" | "Denied" | "Failed");
        let terminal =
            object.items_at(&["status", "conditions"]).iter().rfind(|condition| is_terminal(condition));
        vec![terminal.map_or("Pending", condition_type).into()]
    }
}

fn condition_type(condition: &Value) -> &str {
    condition.text_at(&["type"])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cells::tests::check;
    use pintle_meta::value::parse;

    #[test]
    fn requesting_user_is_authenticated_user() {
        let mut object = parse(br#"{"spec":{"username":"other","uid":"1","groups":["g"]}}"#).unwrap();
        let groups = ["a".to_owned()];
        let extra = [("k".to_owned(), vec!["v".to_owned()])];
        let requester = UserInfo { name: "me", uid: "", groups: &groups, extra: &extra };
        let ctx = ValidationContext { user: requester, ..ValidationContext::default() };

        CertificateSigningRequest.prepare_for_create(&mut object, &ctx);

        let expected = br#"{"spec":{"username":"me","groups":["a"],"extra":{"k":["v"]}}}"#;
        assert_eq!(object, parse(expected).unwrap());
    }

    #[test]
    fn sets_times_and_keeps_approval() {
        let old = parse(
            br#"{"status":{"conditions":[{"type":"Approved","status":"True","reason":"a","lastUpdateTime":"t","lastTransitionTime":"t"}]}}"#,
        );
        let old = old.unwrap();
        let mut object = parse(
            br#"{"status":{"conditions":[{"type":"Failed","status":"True"},{"type":"Approved","status":"True","reason":"b"}]}}"#,
        ).unwrap();
        let ctx =
            ValidationContext { subresource: "status", now_unix_seconds: 1, ..ValidationContext::default() };

        CertificateSigningRequest.prepare_for_subresource_update(&mut object, &old, &ctx);

        let conditions = object.items_at(&CONDITIONS);
        assert_eq!(conditions[0].text_at(&["lastUpdateTime"]), "1970-01-01T00:00:01Z");
        assert_eq!(conditions[0].text_at(&["lastTransitionTime"]), "1970-01-01T00:00:01Z");
        assert_eq!(conditions[1], old.items_at(&CONDITIONS)[0]);
    }

    #[test]
    fn signing_request_cells_match_kube_apiserver() {
        check(
            &CertificateSigningRequest,
            &[
                (r#"{"spec":{"signerName":""},"status":{}}"#, r#"["<none>","<none>","Pending"]"#),
                (
                    r#"{"spec":{"signerName":"s","expirationSeconds":86400},"status":{"certificate":"YQ==",
                        "conditions":[{"type":"Approved"}]}}"#,
                    r#"["s","24h","Approved,Issued"]"#,
                ),
                (
                    r#"{"spec":{"signerName":"s"},"status":{
                        "conditions":[{"type":"Failed"},{"type":"Approved"},{"type":"Denied"}]}}"#,
                    r#"["s","<none>","Denied,Failed"]"#,
                ),
            ],
        );
    }

    #[test]
    fn pod_request_cells_match_kube_apiserver() {
        check(
            &PodCertificateRequest,
            &[
                (r#"{"status":{}}"#, r#"["Pending"]"#),
                (r#"{"status":{"conditions":[{"type":"Denied"},{"type":"Other"}]}}"#, r#"["Denied"]"#),
            ],
        );
    }
}
