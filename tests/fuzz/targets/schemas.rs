//! A schema and an object of a custom resource: a CRD with the schema is rejected, or the object is pruned, gets its
//! defaults, and is validated. The input is a JSON document with both, or choices that make them.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_meta::value::parse;
use pintle_samples::documents::Choices;
use pintle_samples::schemas;

fuzz_target!(|bytes: &[u8]| {
    if let Ok(input) = parse(bytes) {
        if let (Some(schema), Some(object)) = (input.get("schema"), input.get("object")) {
            schemas::check(schema, object);
        }
        return;
    }

    let mut choices = Choices(bytes);
    let object = schemas::object(&mut choices);
    schemas::check(&schemas::schema(&mut choices), &object);
});
