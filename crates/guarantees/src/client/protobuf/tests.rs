//! The codec against bytes that are written out, because a round trip would hide a wrong number.

use super::*;

const CONFIG_MAP: &[u8] =
    b"k8s\0\x0a\x0f\x0a\x02v1\x12\x09ConfigMap\x12\x0d\x12\x06\x0a\x01k\x12\x01v\x0a\x03\x0a\x01a";

fn config_map() -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"k": "v"}, "metadata": {"name": "a"}})
}

#[test]
fn an_object_is_encoded_and_decoded() {
    assert_eq!(encode(&config_map()).unwrap(), CONFIG_MAP);

    let mut expected = config_map();
    mark(&mut expected);
    assert_eq!(decode(CONFIG_MAP).unwrap(), expected);
}

#[test]
fn an_empty_list_has_items_and_no_empty_strings() {
    // With `selfLink`, which is unknown here, and an empty `continue`.
    let list =
        b"k8s\0\x0a\x0d\x0a\x02v1\x12\x07PodList\x12\x09\x0a\x07\x0a\x00\x12\x017\x1a\x00\x1a\x00\x22\x00";
    let list = decode(list).unwrap();

    assert_eq!(list["metadata"], json!({"resourceVersion": "7"}));
    assert_eq!(list["items"], json!([]));
}

#[test]
fn an_error_event_has_its_code() {
    let event = b"\x0a\x05ERROR\x12\x19\x0a\x17k8s\0\x0a\x0c\x0a\x02v1\x12\x06Status\x12\x03\x30\x9a\x03";
    let event = decode_event(event).unwrap();

    assert_eq!(event["type"], "ERROR");
    assert_eq!(event["object"]["code"], 410);
}

#[test]
fn what_does_not_fit_is_an_error() {
    assert_eq!(decode(&CONFIG_MAP[..CONFIG_MAP.len() - 1]), Err(Error::Malformed));
    assert_eq!(decode(&CONFIG_MAP[1..]), Err(Error::Malformed));
    assert_eq!(decode(b"k8s\0\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"), Err(Error::Malformed));

    let mut object = config_map();
    object["immutable"] = true.into();
    assert_eq!(encode(&object), Err(Error::UnknownField("immutable".to_owned())));
}
