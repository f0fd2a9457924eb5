//! Creating, updating or patching an object either succeeds, or fails with errors that have a field path. The first
//! byte is the number of bytes that determine the existing object. The next one selects the meaning of the rest: a
//! body, a merge patch, modifications of a published fixture, or another random object.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_fuzz::{chance, fixtures};
use pintle_samples::documents::Choices;
use pintle_schema::decode;
use pintle_schema::patch::merge;

fuzz_target!(|bytes: &[u8]| {
    let Some((kind, live, rest)) = chance::object(bytes) else { return };
    let Some((mode, rest)) = rest.split_first() else { return };

    let document = match mode % 4 {
        0 => decode::json(rest, kind.schema()).ok().map(|decoded| decoded.value),
        1 => merge::parse(rest).and_then(|patch| merge::apply(&live, &patch)).ok(),
        2 => fixtures::changed(&kind, &mut Choices(rest)),
        _ => Some(kind.document(&mut Choices(rest))),
    };
    let Some(Ok(decoded)) = document.map(|document| decode::value(document, kind.schema())) else { return };

    let object = kind.updated(&live, decoded.value, "writer");
    let (created, updated) = kind.rejections(&object, &live);
    for error in created.iter().chain(updated.iter()) {
        assert!(!error.to_string().is_empty() && !error.path.starts_with('.'), "{error}");
    }
});
