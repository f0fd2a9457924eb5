//! A label or field selector is rejected, or printed to a text that selects the same objects.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_meta::{FieldSelector, LabelSelector};

/// Values that all labels of an object have in turn.
const VALUES: [Option<&str>; 4] = [None, Some(""), Some("a"), Some("5")];

fuzz_target!(|bytes: &[u8]| {
    let Ok(text) = str::from_utf8(bytes) else { return };

    if let Ok(selector) = LabelSelector::parse(text) {
        let printed = LabelSelector::parse(&selector.to_string()).expect("printed selectors are valid");
        for value in VALUES {
            assert_eq!(printed.matches_by(|_| value), selector.matches_by(|_| value), "{selector}");
        }
    }

    if let Ok(selector) = FieldSelector::parse(text) {
        let printed = FieldSelector::parse(&selector.to_string()).expect("printed selectors are valid");
        for value in VALUES.into_iter().flatten() {
            assert_eq!(printed.matches(|_| value), selector.matches(|_| value), "{selector}");
        }
    }
});
