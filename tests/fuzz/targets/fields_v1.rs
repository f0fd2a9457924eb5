//! Managed fields are either rejected, or encoded again without changes.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_meta::Value;
use pintle_meta::value::{parse, to_json};
use pintle_schema::managed_fields::{FieldSet, ManagedFields, fields_v1};

fuzz_target!(|bytes: &[u8]| {
    let Ok(document) = parse(bytes) else { return };

    // Managed fields from a client are used completely or not at all.
    let metadata = Value::from([("managedFields", document.clone())]);
    let managers = ManagedFields::of(&Value::from([("metadata", metadata)]));
    if let Some(written) = managers.to_document() {
        assert!(written.as_list().is_some_and(|entries| entries.len() == managers.0.len()));
    }

    let Some(set) = fields_v1::from_document(&document) else { return };
    let written = to_json(&fields_v1::to_document(&set));
    let again = fields_v1::from_document(&parse(&written).expect("valid JSON")).expect("a field set");
    assert_eq!(again, set);

    assert_eq!(set.clone().union(set.clone()), set);
    assert_eq!(set.intersection(&set), set);
    assert!(set.clone().difference(&set).is_empty() && set.is_subset(&set));

    let mut paths = FieldSet::new();
    set.each_path(&mut |path| paths.insert(path));
    assert_eq!(paths, set);
});
