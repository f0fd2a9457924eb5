//! Merging of tolerations. Upstream: tolerations.MergeTolerations

use pintle_meta::Value;

/// Maximum number of tolerations that are compared with each other, which takes quadratic time. No pod that
/// can run has more.
const COMPARED_MAX: usize = 1000;

/// Concatenates both lists and removes each toleration that another one includes. Of equal ones, the first is
/// kept.
pub(super) fn merged(first: &[Value], second: &[Value]) -> Value {
    let all: Vec<&Value> = first.iter().chain(second).collect();
    if all.len() > COMPARED_MAX {
        return all.into_iter().cloned().collect();
    }

    let mut merged: Vec<&Value> = Vec::with_capacity(all.len());
    for (at, toleration) in all.iter().enumerate() {
        let is_later = |other: &&Value| other != toleration && includes(other, toleration);
        let is_included =
            merged.iter().any(|other| includes(other, toleration)) || all[at + 1..].iter().any(is_later);
        if !is_included {
            merged.push(toleration);
        }
    }
    merged.into_iter().cloned().collect()
}

/// Toleration of all taints with this key and the effect NoSchedule.
pub(super) fn of_no_schedule(key: &str) -> Value {
    Value::from([("key", key.into()), ("operator", "Exists".into()), ("effect", "NoSchedule".into())])
}

/// Whether `wide` tolerates every taint that `toleration` tolerates.
pub(super) fn includes(wide: &Value, toleration: &Value) -> bool {
    if wide == toleration {
        return true;
    }

    let differ = |member: &str| text(wide, member) != text(toleration, member);
    let any_key = text(wide, "key").is_empty() && text(wide, "operator") == "Exists";
    if (differ("key") && !any_key) || (differ("effect") && !text(wide, "effect").is_empty()) {
        return false;
    }

    if text(wide, "effect") == "NoExecute"
        && let Some(limit) = wide["tolerationSeconds"].as_int()
        && toleration["tolerationSeconds"].as_int().is_none_or(|seconds| seconds > limit)
    {
        return false;
    }

    match text(wide, "operator") {
        "" | "Equal" => text(toleration, "operator") == "Equal" && !differ("value"),
        "Exists" => true,
        // `Lt` and `Gt` include only an equal toleration.
        _ => false,
    }
}

fn text<'a>(toleration: &'a Value, member: &str) -> &'a str {
    toleration.text_at(&[member])
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    #[test]
    fn merge_keeps_the_wider_toleration() {
        let all = r#"{"operator":"Exists"}"#;
        let some = r#"{"key":"a","operator":"Exists"}"#;
        let one = r#"{"key":"a","operator":"Equal","value":"1","effect":"NoExecute","tolerationSeconds":5}"#;
        let short = r#"{"key":"a","operator":"Exists","effect":"NoExecute","tolerationSeconds":3}"#;

        for (first, second, wanted) in [
            (vec![one], vec![some], vec![some]),
            (vec![some], vec![one], vec![some]),
            (vec![some, one], vec![all], vec![all]),
            (vec![one], vec![short], vec![one, short]),
            (vec![one, one], vec![one], vec![one]),
        ] {
            let list = |texts: &[&str]| -> Vec<Value> {
                texts.iter().map(|text| parse(text.as_bytes()).unwrap()).collect()
            };
            let merged = String::from_utf8(to_json(&merged(&list(&first), &list(&second)))).unwrap();
            assert_eq!(merged, format!("[{}]", wanted.join(",")));
        }
    }
}
