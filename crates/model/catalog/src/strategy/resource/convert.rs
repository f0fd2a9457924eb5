//! Conversion from and to v1beta1, which has requests without `exactly` and devices with `basic`. The other versions
//! have the same form.

use pintle_meta::{Map, Value};

/// Fields of a v1beta1 request that other versions have in `exactly`.
const EXACTLY: [&str; 8] = [
    "deviceClassName",
    "selectors",
    "allocationMode",
    "count",
    "adminAccess",
    "tolerations",
    "capacity",
    "derivedAttributes",
];

/// Direction of a conversion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    Flat,
    Nested,
}

/// `None` if both versions have the same form.
fn direction(from: &str, to: &str) -> Option<Direction> {
    match (from, to) {
        ("v1beta1", to) if to != "v1beta1" => Some(Direction::Nested),
        (from, "v1beta1") if from != "v1beta1" => Some(Direction::Flat),
        _ => None,
    }
}

/// Converts the requests at `path`.
pub(super) fn requests(from: &str, to: &str, object: &mut Value, path: &[&str]) {
    edit_items(object, path, direction(from, to), |request, direction| match direction {
        Direction::Nested => nest_request(request),
        Direction::Flat => inline(request, "exactly"),
    });
}

/// A request with any of these fields is an exact one.
fn nest_request(request: &mut Map) {
    let mut exactly = Map::new();
    for name in EXACTLY {
        let value = request.remove(name);
        if let Some(value) = value.filter(|value| *value != Value::from("") && !value.is_null()) {
            exactly.push(name.into(), value);
        }
    }

    if !exactly.is_empty() {
        *request.entry("exactly") = Value::Map(exactly);
    }
}

/// Converts the devices at `path`.
pub(super) fn devices(from: &str, to: &str, object: &mut Value, path: &[&str]) {
    edit_items(object, path, direction(from, to), |device, direction| match direction {
        Direction::Nested => inline(device, "basic"),
        Direction::Flat => {
            let name = device.remove("name").unwrap_or_default();
            let basic: Map = device.take().collect();
            device.push("name".into(), name);
            device.push("basic".into(), Value::Map(basic));
        }
    });
}

/// Replaces the struct `name` with its fields.
fn inline(parent: &mut Map, name: &str) {
    if let Some(Value::Map(mut fields)) = parent.remove(name) {
        for (key, value) in fields.take() {
            *parent.entry(&key) = value;
        }
    }
}

fn edit_items(
    object: &mut Value,
    path: &[&str],
    direction: Option<Direction>,
    edit: impl Fn(&mut Map, Direction),
) {
    let Some(direction) = direction else { return };
    if object.items_at(path).is_empty() {
        return;
    }

    let Some(Value::List(list)) = object.entry_at(path) else { return };
    for item in list.make_mut().iter_mut().filter_map(Value::as_map_mut) {
        edit(item, direction);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn converts_from_and_to_flat_form() {
        let nested = r#"{"r":[{"name":"a","exactly":{"deviceClassName":"c","count":1}},{"name":"b"}]}"#;
        let flat = r#"{"r":[{"name":"a","deviceClassName":"c","count":1},{"name":"b"}]}"#;
        check(requests, nested, flat);

        let nested = r#"{"r":[{"name":"a","attributes":{"x":{}}},{"name":"b"}]}"#;
        let flat = r#"{"r":[{"name":"a","basic":{"attributes":{"x":{}}}},{"name":"b","basic":{}}]}"#;
        check(devices, nested, flat);
    }

    fn check(convert: fn(&str, &str, &mut Value, &[&str]), nested: &str, flat: &str) {
        let nested = parse(nested.as_bytes()).unwrap();
        let flat = parse(flat.as_bytes()).unwrap();
        let mut object = nested.clone();

        convert("v1", "v1beta2", &mut object, &["r"]);
        assert_eq!(object, nested);

        convert("v1", "v1beta1", &mut object, &["r"]);
        assert_eq!(object, flat);

        convert("v1beta1", "v1", &mut object, &["r"]);
        assert_eq!(object, nested);
    }
}
