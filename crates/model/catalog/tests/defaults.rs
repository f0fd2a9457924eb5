//! Tests of defaults that no recorded object shows.
#![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

use pintle_catalog::catalog;
use pintle_meta::value::parse;
use pintle_schema::defaults;

#[test]
fn nested_types_are_defaulted() {
    for (ty, sent, expected) in [
        // Quantities are rounded only by the defaults of the core group, which RuntimeClass does not have.
        ("core.v1.ResourceRequirements", r#"{"limits":{"cpu":"100u"}}"#, r#"{"limits":{"cpu":"1m"}}"#),
        ("node.v1.Overhead", r#"{"podFixed":{"cpu":"100u"}}"#, r#"{"podFixed":{"cpu":"100u"}}"#),
    ] {
        let mut object = parse(sent.as_bytes()).unwrap();
        defaults::apply(catalog().definition(&format!("io.k8s.api.{ty}")).unwrap(), &mut object);
        assert_eq!(object, parse(expected.as_bytes()).unwrap(), "{ty} {sent}");
    }
}
