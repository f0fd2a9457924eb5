//! FieldsV1, and operations on field sets.

use pintle_meta::value::{parse, to_json};
use pintle_meta::{ObjectMut, Value};
use pintle_samples::documents::Choices;
use pintle_samples::object::Kind;
use pintle_schema::managed_fields::{FieldSet, fields_of, fields_v1};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

fn sets(bytes: &[u8]) -> [FieldSet; 2] {
    let mut choices = Choices(bytes);
    let kind = Kind::chosen(&mut choices);
    [(); 2].map(|()| fields_of(kind.schema(), &kind.document(&mut choices)))
}

/// The same object with each FieldsV1 as an ordinary map, which an update always parses and prints.
fn without_text(object: &Value) -> Value {
    let entries = object.items_at(&["metadata", "managedFields"]).iter().cloned().map(|mut entry| {
        let parsed = parse(&to_json(&entry["fieldsV1"])).unwrap();
        entry.as_map_mut().unwrap().insert("fieldsV1", parsed);
        entry
    });

    let mut object = object.clone();
    object.set_meta("managedFields", entries.collect::<Value>());
    object
}

proptest! {
    #![proptest_config(super::config())]

    #[test]
    fn kept_text_equals_parsed_and_printed_fields(
        kind in any::<[u8; 3]>(),
        mut bytes in vec(any::<u8>(), 1..300),
        edits in vec((any::<Index>(), any::<u8>(), "[ab]"), 1..6),
    ) {
        let kind = Kind::chosen(&mut Choices(&kind));
        let mut live = kind.created(kind.document(&mut Choices(&bytes)), "a");

        for (position, byte, manager) in edits {
            *position.get_mut(&mut bytes) = byte;
            let document = kind.document(&mut Choices(&bytes));

            let expected = kind.updated(&without_text(&live), document.clone(), &manager);
            live = kind.updated(&live, document, &manager);
            prop_assert_eq!(String::from_utf8(to_json(&live)), String::from_utf8(to_json(&expected)));
        }
    }

    #[test]
    fn field_sets_survive_a_round_trip_through_fields_v1(bytes in vec(any::<u8>(), 0..300)) {
        for set in sets(&bytes) {
            let text = to_json(&fields_v1::to_document(&set));
            let again = fields_v1::from_document(&parse(&text).unwrap()).unwrap();
            prop_assert_eq!(&again, &set);
            prop_assert_eq!(to_json(&fields_v1::to_document(&again)), text);
        }
    }

    #[test]
    fn field_sets_obey_set_algebra(bytes in vec(any::<u8>(), 0..300)) {
        let [a, b] = sets(&bytes);
        let union = a.clone().union(b.clone());
        prop_assert_eq!(&union, &b.clone().union(a.clone()));
        prop_assert_eq!(a.intersection(&b), b.intersection(&a));
        prop_assert!(a.is_subset(&union) && b.is_subset(&union));
        prop_assert!(a.intersection(&b).is_subset(&a));
        let only_a = a.clone().difference(&b);
        prop_assert!(only_a.intersection(&b).is_empty());
        prop_assert_eq!(only_a.union(a.intersection(&b)), a.clone());
        prop_assert_eq!(union.clone().difference(&a).union(a.clone()), union);
        prop_assert!(a.clone().recursive_difference(&b).is_subset(&a.difference(&b)));
    }

    #[test]
    fn parsed_fields_v1_survives_a_round_trip(text in r#"\{"(f:|k:|v:|i:|\.)?[ -~]{0,12}":\{\}\}"#) {
        let Ok(document) = parse(text.as_bytes()) else { return Ok(()) };
        if let Some(set) = fields_v1::from_document(&document) {
            let again = fields_v1::from_document(&fields_v1::to_document(&set));
            prop_assert_eq!(again, Some(set));
        }
    }
}
