//! Annotations with numbers, for fields of older API versions. kube-apiserver parses them during conversion, and
//! rejects the object if that fails.

use pintle_meta::Value;
use pintle_meta::field::go_quote;
use std::num::IntErrorKind;

/// Annotation of `object` as an int64; `None` if there is none.
///
/// # Errors
/// The text of Go's strconv.ParseInt.
pub(super) fn number(object: &Value, key: &str) -> Option<Result<i64, String>> {
    let text = object.at(&["metadata", "annotations", key])?.as_str().unwrap_or_default();
    Some(text.parse::<i64>().map_err(|error| {
        let reason = match error.kind() {
            IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => "value out of range",
            _ => "invalid syntax",
        };
        format!("strconv.ParseInt: parsing {}: {reason}", go_quote(text))
    }))
}
