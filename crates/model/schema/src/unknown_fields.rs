//! Unknown fields in files that have no schema, such as kubeconfig files. The texts name fields, but never values,
//! which may be secrets.

use pintle_meta::Value;

/// One text for each member of `object` that is not `known`. `prefix` is the path of the object, with a dot
/// at its end.
pub fn unknown_fields(object: &Value, prefix: &str, known: &[&str]) -> Vec<String> {
    let Some(members) = object.as_map() else { return Vec::new() };

    let unknown = members.iter().filter(|(name, _)| !known.contains(&name.as_str()));
    unknown.map(|(name, value)| unknown_field(prefix, name, value)).collect()
}

/// Omits a name that may contain a secret: without a space after the colon, `{token:secret}` is one name.
fn unknown_field(prefix: &str, name: &str, value: &Value) -> String {
    if value.is_null() {
        format!("unknown field without a value at \"{prefix}*\"")
    } else if name.contains([':', '=', ' ']) {
        format!("unknown field with a malformed name at \"{prefix}*\"")
    } else {
        format!("unknown field \"{prefix}{name}\"")
    }
}
