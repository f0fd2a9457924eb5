//! Tests of parsing and printing. The expected results are those of go-yaml v2 and of recorded responses.

mod bounds;
mod emitting;
mod errors;
mod reading;

use super::*;
use pintle_meta::value::to_json;

/// JSON of `text`, or the error.
fn json(text: impl AsRef<[u8]>) -> String {
    match parse(text.as_ref()) {
        Ok(parsed) => String::from_utf8(to_json(&parsed.value)).unwrap(),
        Err(error) => error.to_string(),
    }
}
