//! Pod specs as errors print them.

use pintle_meta::Value;

/// Before 1.37, kube-apiserver shows host namespaces as a part of the security context. The copies are printed only if
/// the line `printed` of PodSecurityContext names them, so the table of types decides for each version.
pub(crate) fn with_host_in_context(spec: &Value) -> Value {
    const MOVED: [(&str, &str); 5] = [
        ("hostNetwork", "HostNetwork"),
        ("hostPID", "HostPID"),
        ("hostIPC", "HostIPC"),
        ("shareProcessNamespace", "ShareProcessNamespace"),
        ("hostUsers", "HostUsers"),
    ];

    let mut result = spec.clone();
    for (member, go_name) in MOVED {
        let Some(value) = spec.get(member).filter(|value| !value.is_null()) else { continue };
        if let Some(context) = result.entry_at(&["securityContext"]).and_then(Value::as_map_mut) {
            context.insert(go_name, value.clone());
        }
    }
    result
}
