//! Server-side apply either fails, or succeeds and is idempotent. The first byte is the number of bytes that determine
//! the object; the rest is the request body.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_fuzz::chance;
use pintle_meta::Value;
use pintle_schema::yaml;

fuzz_target!(|bytes: &[u8]| {
    let Some((kind, live, body)) = chance::object(bytes) else { return };
    let Ok(parsed) = yaml::parse(body) else { return };
    if !matches!(parsed.value, Value::Map(_)) {
        return;
    }

    let Ok(once) = kind.applied(&live, &parsed.value, "applier", true) else { return };
    kind.applied(&once, &parsed.value, "applier", false).expect("the same configuration was applied before");
});
