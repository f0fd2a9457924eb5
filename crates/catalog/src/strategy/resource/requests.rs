//! Defaults of device requests: exactly one device.

use crate::fields;
use pintle_meta::Value;
use pintle_schema::Struct;

/// Sets the defaults of the requests at `path`. v1beta1 has flat requests without `exactly`, which have no defaults if
/// they only list alternatives.
pub(super) fn default_requests(version: &str, object: &mut Value, path: &[&str]) {
    if object.items_at(path).is_empty() {
        return;
    }

    let ty = |name: &str| fields::definition(&format!("io.k8s.api.resource.{version}.{name}"));
    let Some(Value::List(requests)) = object.entry_at(path) else { return };
    for request in requests.make_mut() {
        let is_flat = version == "v1beta1";
        if is_flat && !request.text_at(&["deviceClassName"]).is_empty() {
            default_request(ty("DeviceRequest"), request);
        }

        let Value::Map(members) = request else { continue };
        if !is_flat && let Some(exactly) = members.get_mut("exactly") {
            default_request(ty("ExactDeviceRequest"), exactly);
        }
        if let Some(Value::List(alternatives)) = members.get_mut("firstAvailable") {
            for alternative in alternatives.make_mut() {
                default_request(ty("DeviceSubRequest"), alternative);
            }
        }
    }
}

fn default_request(ty: &Struct, request: &mut Value) {
    if request.text_at(&["allocationMode"]).is_empty() {
        fields::set(ty, request, "allocationMode", "ExactCount");
    }

    let is_exact_count = request.text_at(&["allocationMode"]) == "ExactCount";
    if is_exact_count && request.get("count").is_none_or(Value::is_empty) {
        fields::set(ty, request, "count", 1);
    }
}

#[cfg(test)]
mod tests {
    use crate::cells::tests::check_default;
    use crate::strategy::resource::resource_claim::{ResourceClaim, ResourceClaimTemplate};

    #[test]
    fn requests_default_to_one_device() {
        check_default(
            &ResourceClaim,
            "v1",
            &[
                (r#"{"spec":{"devices":{}}}"#, r#"{"spec":{"devices":{}}}"#),
                (
                    r#"{"spec":{"devices":{"requests":[{"name":"a","exactly":{"deviceClassName":"c"}},
                        {"name":"b","exactly":{"deviceClassName":"c","allocationMode":"All"}},
                        {"name":"c","firstAvailable":[{"name":"x","deviceClassName":"c","count":2}]}]}}}"#,
                    r#"{"spec":{"devices":{"requests":[
                        {"name":"a","exactly":{"deviceClassName":"c","allocationMode":"ExactCount","count":1}},
                        {"name":"b","exactly":{"deviceClassName":"c","allocationMode":"All"}},
                        {"name":"c","firstAvailable":[{"name":"x","deviceClassName":"c",
                        "allocationMode":"ExactCount","count":2}]}]}}}"#,
                ),
            ],
        );

        check_default(
            &ResourceClaimTemplate,
            "v1beta1",
            &[(
                r#"{"spec":{"spec":{"devices":{"requests":[{"name":"a","deviceClassName":"c"},{"name":"b"}]}}}}"#,
                r#"{"spec":{"spec":{"devices":{"requests":[
                    {"name":"a","deviceClassName":"c","allocationMode":"ExactCount","count":1},{"name":"b"}]}}}}"#,
            )],
        );
    }
}
