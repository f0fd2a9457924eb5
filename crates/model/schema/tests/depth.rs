//! Tests that the deepest accepted document can be processed on the stack of the server's threads.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use pintle_meta::Value;
use pintle_meta::value::{DEPTH_MAX, STACK_SIZE, STORED_DEPTH_MAX, parse, to_json, to_pretty_json};
use pintle_schema::patch::{json, merge, strategic};
use pintle_schema::validation::{ErrorList, nesting};
use pintle_schema::{Struct, yaml};

/// Maps with this number of levels.
fn nested(levels: usize) -> Vec<u8> {
    ["{\"a\":".repeat(levels - 1), "{}".to_owned(), "}".repeat(levels - 1)].concat().into_bytes()
}

#[test]
fn deepest_document_needs_at_most_half_the_stack() {
    let walk_all = || {
        let bytes = nested(STORED_DEPTH_MAX);
        let document = parse(&bytes).unwrap();
        let mut copy = document.clone();

        assert!(copy == document);
        assert_eq!(to_json(&document), bytes);
        assert!(to_pretty_json(&document).len() > bytes.len() && yaml::emit(&document).len() > bytes.len());

        assert!(merge::apply(&copy, &document).unwrap() == document);
        assert!(merge::apply(&Value::map(), &document).unwrap() == document);

        // The schema does not know the fields, so they are kept unchanged.
        let ty = Struct::new("Any", "v1.Any", "Any", false);
        ty.lay_out(Vec::new(), Vec::new());
        assert!(strategic::apply(&Value::map(), &document, &ty).unwrap() == document);

        let add = json::JsonPatch::parse(br#"[{"op":"copy","from":"/a","path":"/b"}]"#).unwrap();
        assert!(add.apply(&document).unwrap().get("b") == document.get("a"));

        if let Value::Map(map) = &mut copy {
            map.insert("z", 1);
        }
        assert!(copy != document && format!("{document:?}").len() > bytes.len());
    };

    let thread = std::thread::Builder::new().stack_size(STACK_SIZE / 2).spawn(walk_all).unwrap();
    thread.join().unwrap();
    assert!(parse(&nested(STORED_DEPTH_MAX + 1)).is_err());
}

#[test]
fn requests_have_the_depth_limit_of_go() {
    assert!(merge::parse(&nested(DEPTH_MAX + 1)).is_err());
    assert!(yaml::parse(&nested(DEPTH_MAX + 1)).is_err());
}

#[test]
fn only_objects_that_were_too_deep_may_stay_so() {
    let check = || {
        let fitting = parse(&nested(DEPTH_MAX - 10)).unwrap();
        let deep = parse(&nested(DEPTH_MAX + 4)).unwrap();
        let is_valid = |object: &Value, old: Option<&Value>| {
            let mut errors = ErrorList::new();
            nesting(object, old, &mut errors);
            errors.is_empty()
        };

        assert!(is_valid(&fitting, None));
        assert!(!is_valid(&deep, None));
        assert!(!is_valid(&deep, Some(&fitting)));
        assert!(is_valid(&deep, Some(&deep)));
    };
    std::thread::Builder::new().stack_size(STACK_SIZE).spawn(check).unwrap().join().unwrap();
}

#[test]
fn deep_values_are_not_indented_in_yaml() {
    let items = r#""a: b\n",1,null,{},[],{"1":true},"#.repeat(1_000);
    let text =
        format!(r#"{}[{items}{{"{}":1.5}}]{}"#, r#"{"a":"#.repeat(500), "k".repeat(2_000), "}".repeat(500));
    let document = parse(text.as_bytes()).unwrap();

    let printed = yaml::emit(&document);
    assert!(printed.len() < 3 * text.len(), "{}", printed.len());
    assert!(yaml::parse(&printed).unwrap().value == document);
}
