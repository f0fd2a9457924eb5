//! A patch is either rejected or results in a document, which is either rejected or decoded to an object. The first
//! byte is the number of bytes that determine the existing object; the rest is the patch.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_fuzz::chance;
use pintle_schema::decode;
use pintle_schema::patch::strict::{Shape, strict_errors};
use pintle_schema::patch::{json, merge, strategic};

fuzz_target!(|bytes: &[u8]| {
    let Some((kind, live, patch)) = chance::object(bytes) else { return };

    let outcomes = [
        json::JsonPatch::parse(patch).and_then(|patch| patch.apply(&live)),
        merge::parse(patch).and_then(|patch| merge::apply(&live, &patch)),
        strategic::parse(patch).and_then(|patch| strategic::apply(&live, &patch, kind.schema())),
    ];

    for shape in [Shape::Operations, Shape::Members] {
        assert!(strict_errors(patch, shape).len() <= 1000);
    }

    for document in outcomes.into_iter().flatten() {
        for decoded in
            [decode::value(document.clone(), kind.schema()), decode::unstructured(document, kind.schema())]
        {
            let Ok(decoded) = decoded else { continue };
            kind.updated(&live, decoded.value, "patcher");
        }
    }
});
