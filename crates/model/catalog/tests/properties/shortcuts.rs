//! The decoders for regular documents, and the marks that let passes skip subtrees, change no result.

use pintle_meta::value::to_json;
use pintle_meta::{List, Str, Value};
use pintle_samples::documents::{self, Choices};
use pintle_schema::resource::Version;
use pintle_schema::{FieldMask, Resource, decode, defaults, form, protobuf};
use pintle_testkit::random::Rng;

const CASES: usize = 1_500;

/// Values that types reject, rewrite or treat like a missing one.
const ODD_TEXTS: [&str; 8] = [
    "",
    "0.5",
    "1.953125Ki",
    "1n",
    "60s",
    "2026-01-02T03:04:05+01:00",
    "0001-01-01T00:00:00Z",
    "0001-01-01T00:00:00.000000Z",
];

const MASK: FieldMask = FieldMask::At(&[
    ("metadata", FieldMask::Among(&[("labels", FieldMask::Whole)])),
    ("spec", FieldMask::Among(&[("template", FieldMask::NAMES), ("selector", FieldMask::Whole)])),
    ("status", FieldMask::At(&[("conditions", FieldMask::NAMES)])),
]);

#[test]
fn regular_json_is_decoded_like_any_other() {
    for_each_document(|resource, version, document, _| {
        let json = to_json(&document);
        // Only the general decoder accepts an unknown field.
        let irregular = [br#"{"unheardOf":1,"#, &json[1..]].concat();

        let decoded = decode::json(&json, &version.schema).map(|decoded| decoded.value);
        let expected = decode::json(&irregular, &version.schema).map(|decoded| decoded.value);
        assert_eq!(format!("{decoded:?}"), format!("{expected:?}"));

        if let Ok(decoded) = decoded {
            assert_marks_change_nothing(resource, version, decoded);
        }
    });
}

#[test]
fn regular_protobuf_is_decoded_like_any_other() {
    for_each_document(|resource, version, document, choices| {
        let schema = &version.schema;
        let mut message = protobuf::encode(schema, &document).unwrap().to_vec();
        if choices.below(3) == 0 {
            let position = choices.below(message.len());
            message[position] = choices.one_of(&[0, 1, 0x0a, 0x10, 0x12, 0x7f, 0xff]);
        }
        // Only the general decoder accepts fields out of order: this one has the number 1,000.
        let irregular = [&[0xc0, 0x3e, 0], &message[..]].concat();

        let part = |message| format!("{:?}", protobuf::decode_part(schema, message, &MASK));
        assert_eq!(part(&message), part(&irregular));
        let decoded = protobuf::decode(schema, &message);
        assert_eq!(format!("{decoded:?}"), format!("{:?}", protobuf::decode(schema, &irregular)));

        if let Ok(decoded) = decoded {
            assert_marks_change_nothing(resource, version, decoded);
        }
    });
}

#[test]
fn marks_do_not_survive_edits() {
    for_each_document(|resource, version, document, choices| {
        let mut object = assert_marks_change_nothing(resource, version, document);
        spoil(&mut object, choices);
        assert_marks_change_nothing(resource, version, object);
    });
}

/// Runs all passes twice, and compares each result with that for a copy without marks.
fn assert_marks_change_nothing(resource: &Resource, version: &Version, mut object: Value) -> Value {
    let schema = &version.schema;
    let storage = resource.storage.as_ref().unwrap();
    let is_storable = storage.kind == version.kind;

    let passes: [&dyn Fn(Value) -> Option<Value>; 4] = [
        &|object| decode::changed(object, schema).ok().map(|decoded| decoded.value),
        &|mut object| {
            defaults::apply(schema, &mut object);
            Some(object)
        },
        &|object| is_storable.then(|| form::to_stored(resource, storage, version, object)),
        &|object| decode::value(object, schema).ok().map(|decoded| decoded.value),
    ];
    for pass in passes.iter().chain(&passes) {
        let result = pass(object.clone());
        let expected = pass(without_marks(&object));
        assert_eq!(result.as_ref().map(to_json), expected.as_ref().map(to_json), "{object:?}");
        object = result.unwrap_or(object);
    }
    object
}

fn without_marks(value: &Value) -> Value {
    match value {
        Value::Map(map) => {
            Value::Map(map.iter().map(|(key, value)| (Str::clone(key), without_marks(value))).collect())
        }
        Value::List(items) => items.iter().map(without_marks).collect(),
        other => other.clone(),
    }
}

/// Calls `check` with seeded documents of all stored kinds, half of them with odd values.
fn for_each_document(check: impl Fn(&Resource, &Version, Value, &mut Choices<'_>)) {
    let mut rng = Rng::new(1);
    let mut next_byte = || rng.below(256) as u8;

    for case in 0..CASES {
        let bytes: Vec<u8> = (0..600).map(|_| next_byte()).collect();
        let mut choices = Choices(&bytes);
        let (resource, version) = documents::kind(&mut choices);
        let version = &resource.versions[version];

        let mut document = documents::document(&mut choices, version);
        if case % 2 == 1 {
            spoil(&mut document, &mut choices);
        }
        check(&resource, version, document, &mut choices);
    }
}

/// Replaces a few values below `value` by null, or by an odd value of the same JSON type.
fn spoil(value: &mut Value, choices: &mut Choices<'_>) {
    let children: Vec<&mut Value> = match value {
        Value::Map(map) => map.iter_mut().map(|(_, child)| child).collect(),
        Value::List(items) => items.make_mut().iter_mut().collect(),
        _ => return,
    };

    for child in children {
        match (choices.below(16), &*child) {
            (1, _) => *child = Value::Null,
            (2..=6, Value::String(_)) => *child = choices.one_of(&ODD_TEXTS).into(),
            (2, Value::Int(_)) => *child = choices.one_of(&[Value::Int(1 << 40), Value::Float(-0.0)]),
            (2 | 3, Value::List(_)) => *child = Value::List(List::new()),
            (2, Value::Map(_)) => *child = Value::map(),
            // Other subtrees keep their marks.
            (7..=9, _) => {}
            _ => spoil(child, choices),
        }
    }
}
