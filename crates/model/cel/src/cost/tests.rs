//! Estimated and actual costs of whole expressions.

use super::Range;
use crate::{
    CALL_COST_MAX, Compatibility, DeclaredKind, DeclaredObject, DeclaredType, Environment, ListKind, Program,
};
use pintle_meta::evaluation::Budget;
use pintle_meta::{EffectiveVersion, KubernetesVersion};
use std::sync::{Arc, LazyLock};

const OBJECT: &str = r#"{"flag":true,"index":0,"items":[{"name":"n","tags":["t"]}],"list":["a","b"],"text":"twenty characters..."}"#;

/// Type of `self`. Texts have up to 100 characters, and lists up to 10 items.
static TYPE: LazyLock<DeclaredType> = LazyLock::new(|| {
    let sized = |kind, max_elements| DeclaredType { kind, max_elements, min_size: 0, nullable: false };
    let text = || sized(DeclaredKind::String, 100);
    let list = |item| sized(DeclaredKind::List(Arc::new(item), ListKind::Atomic), 10);
    let object = |fields: Vec<(&str, DeclaredType)>| {
        let fields = fields.into_iter().map(|(name, ty)| (name.into(), ty));
        sized(DeclaredKind::Object(Arc::new(DeclaredObject::unnamed(fields))), 0)
    };

    object(vec![
        ("flag", sized(DeclaredKind::Bool, 0)),
        ("index", sized(DeclaredKind::Int, 0)),
        ("items", list(object(vec![("name", text()), ("tags", list(text()))]))),
        ("list", list(text())),
        ("text", text()),
        ("unset", text()),
    ])
});

fn compile(text: &str) -> Program {
    Environment::kubernetes().with_variable("self", TYPE.ty()).compile(text).unwrap()
}

fn estimate(text: &str) -> Range {
    compile(text).estimate_cost(&*TYPE)
}

/// Cost of an expression that is true.
fn actual(text: &str) -> u64 {
    let object = pintle_meta::value::parse(OBJECT.as_bytes()).unwrap();
    let program = compile(text);

    let (result, usage) = program.evaluate_within(
        &[("self", TYPE.read(&object, None).unwrap())],
        CALL_COST_MAX,
        Budget::UNLIMITED,
    );
    assert_eq!(result.unwrap().as_bool(), Some(true), "{text}");
    usage.cost
}

#[test]
fn estimates_of_loops_depend_on_sizes() {
    assert_eq!(estimate("self.list.size() == 1"), Range::fixed(4));
    assert_eq!(estimate("has(self.list)"), Range::fixed(1));
    assert_eq!(estimate("true && 1 == 1"), Range { min: 0, max: 1 });
    assert_eq!(estimate("self.list.size() == 1 && true && true"), Range::fixed(4));
    // 2 for the list; in each iteration 2 for the condition, 1 for the accumulator and 1 + 1 + 10 for the comparison;
    // 1 for the result.
    assert_eq!(estimate("self.list.all(x, x == x)"), Range { min: 3, max: 3 + 10 * 15 });
}

#[test]
fn names_with_dots_and_optional_fields_are_estimated() {
    assert_eq!(estimate("type(self.text) == net.IP").max, 4);
    assert_eq!(estimate("ip.isCanonical(self.text)").max, 2 + 20);
    assert_eq!(estimate("self.items[0].?name.hasValue()").max, 5);
}

#[test]
fn estimates_depend_on_the_kubernetes_version() {
    let max = |minor: u8, text: &str| {
        let version = EffectiveVersion::of(KubernetesVersion::new(minor));
        let environment =
            Environment::kubernetes().with_compatibility(Compatibility::new(version, Vec::new()));
        let environment = environment.with_includes().with_variable("self", TYPE.ty());
        environment.compile(text).unwrap().estimate_cost(&*TYPE).max
    };

    assert_eq!(max(36, "matches(self.text, 'abcd')"), 2 + 1);
    assert_eq!(max(37, "matches(self.text, 'abcd')"), max(37, "self.text.matches('abcd')"));

    assert_eq!(max(36, "self.list.includes('a')"), 2 + 48);
    assert_eq!(max(37, "self.list.includes('a')"), max(37, "self.list.indexOf('a')"));
    assert_eq!(max(37, "self.text.includes('a')"), 2 + 100);
}

#[test]
fn a_sibling_in_an_inner_loop_replaces_its_range_in_the_estimate() {
    assert_eq!(estimate("self.items.all(x, x.tags.all(y, true))").max, 3 + 10 * (6 + 10 * 3));
    // The inner loop has as many iterations as the name has characters.
    assert_eq!(estimate("self.items.all(x, x.tags.all(y, x.name != ''))").max, 3 + 10 * (6 + 100 * 5));
}

#[test]
fn constants_are_computed_before_the_evaluation() {
    for (text, cost) in [
        ("type(self.index) == int", 4),
        ("duration('1h') > duration(string('1m'))", 1),
        ("[int('1'), int(2.0)].size() == 2", 2),
        ("1.5 in [1.5, double(2)]", 0),
        ("!(self.unset in [])", 1),
    ] {
        assert_eq!(actual(text), cost, "{text}");
    }
}

#[test]
fn a_chain_of_fields_and_elements_is_one_step() {
    for (text, cost) in [
        ("self.list[self.index] == 'a'", 5),
        ("false ? false : self.flag", 1),
        ("[true][0]", 2),
        ("self.?flag.orValue(false)", 2),
        ("!self.?unset.hasValue()", 3),
        ("self.list.filter(x, false).size() == 0", 5),
    ] {
        assert_eq!(actual(text), cost, "{text}");
    }
}

#[test]
fn calls_cost_by_the_overload_that_the_checker_found_even_if_they_fail() {
    assert_eq!(actual("self.text + self.text != ''"), 4 + 4);
    assert_eq!(actual("dyn(self.text) + dyn(self.text) != ''"), 6 + 1);
    assert_eq!(actual("self.unset == self.text || true"), 4 + 1);
}
