//! A request body is either rejected or decoded to the canonical form, which does not change when it is decoded again.
//! The first byte selects the encoding, the next two the kind; the rest is the body.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_meta::value::to_json;
use pintle_samples::documents::Choices;
use pintle_samples::object::Kind;
use pintle_schema::{decode, yaml};

fuzz_target!(|bytes: &[u8]| {
    let Some((encoding, rest)) = bytes.split_first() else { return };
    let (chance, body) = rest.split_at(rest.len().min(2));
    let kind = Kind::chosen(&mut Choices(chance));

    let decoded = match encoding % 2 {
        0 => decode::json(body, kind.schema()),
        _ => match yaml::parse(body) {
            Ok(parsed) => decode::value(parsed.value, kind.schema()),
            Err(_) => return,
        },
    };
    let Ok(decoded) = decoded else { return };

    let again = decode::value(decoded.value.clone(), kind.schema()).expect("decoded values are valid");
    assert_eq!(to_json(&again.value), to_json(&decoded.value));
});
