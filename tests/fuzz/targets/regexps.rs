//! A regular expression, a line break and a text. The expression is rejected, or both kinds of search agree.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_meta::evaluation::Budget;
use pintle_meta::regexp;

const STEPS_MAX: u64 = 100_000;

fuzz_target!(|bytes: &[u8]| {
    let Ok(input) = str::from_utf8(bytes) else { return };
    let (source, text) = input.split_once('\n').unwrap_or((input, ""));
    let Ok(program) = regexp::compile(source) else { return };

    let mut steps = STEPS_MAX;
    let Ok(is_match) = program.is_match(text, &mut steps, Budget::UNLIMITED) else { return };
    let Ok(matches) = program.find_all(text, 10, &mut steps, Budget::UNLIMITED) else { return };
    assert_eq!(is_match, !matches.is_empty());
});
