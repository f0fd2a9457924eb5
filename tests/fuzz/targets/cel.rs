//! CEL expressions about a custom object: rejected, or evaluated within every cost limit. The first byte selects the
//! meaning of the rest: the text of an expression, or choices that make one.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_samples::documents::Choices;
use pintle_samples::expressions;

fuzz_target!(|bytes: &[u8]| {
    let Some((mode, rest)) = bytes.split_first() else { return };
    match mode % 2 {
        0 => expressions::check(&String::from_utf8_lossy(rest)),
        _ => expressions::check(&expressions::expression(&mut Choices(rest))),
    }
});
