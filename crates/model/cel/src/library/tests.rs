//! Functions of Kubernetes' libraries, through whole expressions.

use crate::{Environment, Val};
use pintle_meta::evaluation::{Allowance, Budget, Need, Shortage};

#[track_caller]
fn evaluate(text: &str) -> Result<String, String> {
    let program = Environment::kubernetes().compile(text).map_err(|error| error.to_string())?;
    let no_variables: [(&str, Val<'_>); 0] = [];
    let result = program.evaluate(&no_variables, &mut 1_000_000).map_err(|error| error.to_string());
    result.map(|value| value.to_string())
}

#[test]
fn libraries_of_kubernetes_are_there() {
    for text in [
        "quantity('1.5Gi').isGreaterThan(quantity('1G')) && quantity('50k').add(20).asInteger() == 50020",
        "quantity('1k').compareTo(quantity('1000')) == 0 && quantity('1k') == quantity('1000')",
        "!isQuantity('1x') && sign(quantity('-1')) == -1 && quantity('0.5').asApproximateFloat() == 0.5",
        "url('https://a.example:80/p%20q?x=1&x=2&y=a+b').getPort() == '80'",
        "url('https://[::1]:80/p').getHostname() == '::1' && url('https://a/p%20q').getEscapedPath() == '/p%20q'",
        "url('https://a/b c[%2f').getEscapedPath() == '/b%20c%5B/' && url('/a[%2f').getEscapedPath() == '/a[%2f'",
        "'%s has %d items'.format(['a', 3]) == 'a has 3 items'",
        "url('/p?x=1&x=2&y=a+b').getQuery() == {'x': ['1', '2'], 'y': ['a b']} && !isURL('a b')",
        "ip('10.0.0.1').family() == 4 && ip('::1').isLoopback() && !ip.isCanonical('::FFFF')",
        "cidr('10.0.0.0/8').containsIP('10.1.2.3') && !cidr('10.0.0.0/8').containsCIDR('11.0.0.0/9')",
        "cidr('10.1.2.3/8').masked() == cidr('10.0.0.0/8') && cidr('10.1.2.3/8').prefixLength() == 8",
        "semver('1.2.3').isLessThan(semver('1.10.0')) && semver('v1.0', true).minor() == 0 && !isSemver('1.0')",
        "format.dns1123Label().validate('a_b').hasValue() && !format.named('uuid').value().validate('x').value()[0].contains('label')",
        "!format.uuid().validate('123e4567-e89b-12d3-a456-426614174000').hasValue()",
        "'abc 123'.find('[0-9]+') == '123' && 'a1b2'.findAll('[0-9]') == ['1', '2'] && 'a1b2'.findAll('[0-9]', 1) == ['1']",
        "[1, 2, 3].isSorted() && [1, 2].sum() == 3 && ['b', 'a'].min() == 'a' && [1, 2, 1].lastIndexOf(1) == 2",
        "[1, 2].includes(2) && ![1].includes(2) && 'a'.includes('a') && !'ab'.includes('a')",
        "{'a-b': 1}.`a-b` == 1",
        "google.protobuf.Duration{} == duration('0s') && google.protobuf.Duration{seconds: 1, nanos: -1} < duration('1s')",
        "google.protobuf.Timestamp{seconds: 60} == timestamp('1970-01-01T00:01:00Z')",
        "google.protobuf.Int32Value{value: 1} + 1 == 2 && type(google.protobuf.ListValue{values: [1]}[0]) == double",
        "[3, 1, 2].sort() == [1, 2, 3] && [{'a': 2}, {'a': 1}].sortBy(x, x.a)[0].a == 1",
        "sets.contains([1, 2], [2]) && sets.equivalent([1, 2], [2, 1, 1]) && !sets.intersects([1], [2])",
        "{'a': 1}.transformMap(k, v, v + 1) == {'a': 2} && [1, 2].transformList(i, v, v > 1, i) == [1]",
        "[1, 2].all(i, v, i < v) && {'a': 1}.exists(k, v, v == 1)",
        "optional.of(1).orValue(2) == 1 && {'a': 1}.?b.orValue(3) == 3 && {'a': 1}[?'a'].optMap(x, x + 1).value() == 2",
        "duration('90s') == duration('1m30s') && timestamp('2024-01-01T00:00:00Z').getFullYear() == 2024",
        "url('https://a/b?c=1#d').getQuery() == {'c': ['1']} && url('/a b') == url('/a%20b') && url('a:b') != url('a:c')",
        "url('/a?') != url('/a') && url('a:/b') != url('a:///b') && url('a://%61@h/#b c') == url('a://a@h/#b%20c')",
        "string(1000000.0) == '1e+06' && double('0x1p-1') == 0.5 && {'a': 1, 'a': 2} == {'a': 2}",
        "[1.5].filter(x, false).sum() + 1.0 == 1.0 && type(dyn([2u]).sum()) == uint",
        "format.byte().validate('').hasValue() && !format.datetime().validate('2024-01-01t00:00:00z').hasValue()",
        "1 < 1.5 && 2u > 1 && 'a,b'.split(',') == ['a', 'b'] && ['a', 'b'].join('-') == 'a-b'",
    ] {
        assert_eq!(evaluate(text).as_deref(), Ok("true"), "{text}");
    }
}

#[test]
fn results_and_errors_are_those_of_kubernetes() {
    for (text, expected) in [
        (
            "'%s %.1f %e'.format([{'a': [1.5, 'b']}, -1234.5, 0.5])",
            Ok(r#"{"a":[1.500000, "b"]} -1,234.5 5.000000×10⁻⁰¹"#.to_owned()),
        ),
        ("has(dyn(null).a) || dyn('text').?a.hasValue()", Ok("false".to_owned())),
        ("dyn(null).a", Err("no such key: a")),
        ("dyn(1).lowerAscii()", Err("no such overload: lowerAscii(int)")),
        ("dyn(null) < 1", Err("no such overload: _<_")),
        ("dyn([1]).join()", Err("no such overload: join(list)")),
        ("'a'.find('(' + '')", Err("Illegal regex: error parsing regexp")),
        ("semver('1.02.3')", Err(r#"Minor number must not contain leading zeroes "02""#)),
        ("true && (true ? has({'a': {'b': 1}}.?a.b) : false)", Ok("true".to_owned())),
        ("true ? has({'a': {'b': 1}}.?a.c) : true", Ok("false".to_owned())),
        ("[1][3]", Err("index out of bounds: 3")),
        ("ip('1::2::3')", Err(r#"ParseAddr("1::2::3"): multiple :: in address (at ":3")"#)),
        (
            "cidr('10.0.0/8')",
            Err(r#"netip.ParsePrefix("10.0.0/8"): ParseAddr("10.0.0"): IPv4 address too short"#),
        ),
        ("'%d'.format(['x'])", Err("<input>:1:14: error during formatting: decimal clause")),
    ] {
        let text = text.replace("[1.5, 'b']", "[dyn(1.5), dyn('b')]");
        match (evaluate(&text), expected) {
            (Ok(found), Ok(expected)) => assert_eq!(found, expected),
            (Err(found), Err(part)) => assert!(found.contains(part), "{text}: {found}"),
            (found, _) => panic!("{text}: {found:?}"),
        }
    }

    let constant = |text: &str| crate::Environment::kubernetes().compile(text).unwrap().constant_error();
    assert_eq!(
        constant("uint(int('-1'))").unwrap(),
        "program instantiation failed: unsigned integer overflow"
    );
    assert!(constant("[1][dyn(null)]").unwrap().ends_with("invalid qualifier type: types.Null"));
    assert!(constant("'a'.find('(')").is_some() && constant("int('1') / 0").is_none());
}

#[test]
fn wrong_literals_are_found_before_the_evaluation() {
    for (text, error) in [
        ("", "<input>:1:0: Syntax error: mismatched input '<EOF>'"),
        ("'a'.matches('(')", "invalid matches argument"),
        ("duration('1x') == duration('1s')", "invalid duration argument"),
        ("timestamp('x') == timestamp('x')", "invalid timestamp argument"),
        ("[1, 'a'].size() == 2", "expected type 'int' but found 'string'"),
        ("cel.bind(a, 1, a) == 1", "undeclared reference to 'cel'"),
    ] {
        let found = evaluate(text).unwrap_err();
        assert!(found.contains(error), "{text}: {found}");
    }
}

#[test]
fn hostile_expressions_are_stopped() {
    let nested =
        |count: usize, open: &str, close: &str| format!("{}1{}", open.repeat(count), close.repeat(count));

    assert!(evaluate(&nested(10_000, "(", ")")).unwrap_err().contains("recursion limit exceeded"));
    assert!(
        evaluate(&format!("1{}", " + 1".repeat(10_000)))
            .unwrap_err()
            .contains("max recursion depth exceeded")
    );
    assert_eq!(evaluate(&format!("true{}", " && true".repeat(10_000))).unwrap(), "true");
    assert!(evaluate(&"a".repeat(100_001)).unwrap_err().contains("code point size exceeds limit"));

    let list = "[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]";
    let loops = format!(
        "{list}.all(a, {list}.all(b, {list}.all(c, {list}.all(d, {list}.all(e, a + b + c + d + e > 0)))))"
    );
    assert!(evaluate(&loops).unwrap_err().contains("cost limit exceeded"));

    // Each step evaluates the one before twice.
    let chain = format!("optional.of(1){}.value() == 1", ".optMap(x, x)".repeat(200));
    assert!(evaluate(&chain).unwrap_err().contains("cost limit exceeded"));

    let long = "'0123456789'.replace('', '0123456789')".to_owned() + &".replace('', '0123456789')".repeat(9);
    assert!(evaluate(&format!("{long} == ''")).unwrap_err().contains("the result is too long"));
}

#[test]
fn values_and_types_that_are_nested_too_deeply_are_rejected() {
    let wrapped = |count: usize, step: &str| format!("[1]{}.size() == 1", step.repeat(count));
    let deep = format!(".map(x, dyn({}x{}))", "[".repeat(100), "]".repeat(100));
    assert_eq!(evaluate(&wrapped(9, &deep)).unwrap(), "true");
    assert!(evaluate(&wrapped(200, &deep)).unwrap_err().contains("more than 1000 levels"));

    for step in [".map(x, {x: x})", ".map(x, [[[[[[[[[[x]]]]]]]]]])"] {
        assert!(
            evaluate(&wrapped(200, step)).unwrap_err().contains("the type of the expression is too large")
        );
    }

    // The parts of these types are known only later. The check ends, whatever it finds.
    let late = (0..60).fold("1".to_owned(), |inner, level| {
        format!("[[]].map(x{level}, [{{x{level}: x{level}}}, {{[]: {inner}}}])")
    });
    let _ = evaluate(&late);
}

#[test]
fn patterns_that_are_built_in_a_loop_are_cheap() {
    assert_eq!(evaluate(r"lists.range(5000).all(i, !'a'.matches('\\pL{200}' + string(i)))").unwrap(), "true");
}

fn spent(text: &str) -> u64 {
    let no_variables: [(&str, Val<'_>); 0] = [];
    let mut budget = 1_000_000;
    Environment::kubernetes().compile(text).unwrap().evaluate(&no_variables, &mut budget).unwrap();
    1_000_000 - budget
}

#[test]
fn lists_and_maps_of_literals_have_no_cost() {
    assert_eq!(spent("[[1], [2]].size()"), 1);
    assert_eq!(spent("{'a': {'b': 1}}.size()"), 1);
    assert_eq!(spent("'a' in ['a', 'b']"), 0);

    let list: Vec<String> = (1..=500).map(|number| format!("-{number}")).collect();
    let list = list.join(",");
    assert_eq!(evaluate(&format!("lists.range(50000).all(i, !(i in [{list}]))")).unwrap(), "true");
    assert_eq!(evaluate(&format!("-7 in [{list}] && dyn(-7.0) in [{list}]")).unwrap(), "true");
}

/// Otherwise each of many evaluations for one object could take all the steps that one may take.
#[test]
fn work_without_cost_is_subtracted_from_the_budget() {
    assert_eq!(spent("[1, 1 + 1].size()"), 12);
    assert_eq!(spent(&format!("[{}1 + 1].size()", "1,".repeat(20_000))), 1_000);
    assert!(spent(&format!("[[1]]{}.size()", ".map(x, x + x)".repeat(15))) > 20_000);
}

#[test]
fn many_nodes_with_large_types_are_rejected() {
    let text = format!("[[]]{}.map(x, [{}x]).size()", ".map(x, {x: x})".repeat(7), "x,".repeat(1_000));
    assert!(evaluate(&text).unwrap_err().contains("the type of the expression is too large"));
}

/// Each operator has new type variables.
#[test]
fn checks_of_long_expressions_take_linear_time() {
    assert_eq!(evaluate(&format!("1 == 1{}", "&& 1 == 1".repeat(11_000))).unwrap(), "true");
}

fn evaluate_within(program: &crate::Program, budget: Budget<'_>) -> Result<String, crate::EvalError> {
    let no_variables: [(&str, Val<'_>); 0] = [];
    let (result, _usage) = program.evaluate_within(&no_variables, crate::CALL_COST_MAX, budget);
    result.map(|value| value.to_string())
}

#[test]
fn no_operator_or_loop_absorbs_a_shortage() {
    let search = "'aaab'.matches('^a+' + 'b$')";
    for text in [
        format!("!{search} || true"),
        format!("{search} && false"),
        format!("[1, 2, 3].exists(i, i == 3 || !{search})"),
        format!("[1, 2, 3].all(i, i < 3 && {search})"),
        "[[1, 2].map(i, i)] != [[1, 2]]".to_owned(),
        "'a,b'.split(',').map(part, part + part).isSorted()".to_owned(),
    ] {
        let program = Environment::kubernetes().compile(&text).unwrap();
        let complete = evaluate_within(&program, Budget::UNLIMITED);
        assert!(complete.is_ok(), "{text}");

        let run = |steps: u64| {
            let mut result = None;
            let allowance = Allowance { steps, ..Allowance::default() };
            let outcome = Budget::run(allowance, &|_| false, |budget| {
                result = Some(evaluate_within(&program, budget));
            });
            let expected = outcome.map_or_else(|shortage| Err(shortage.into()), |()| complete.clone());
            assert_eq!(result, Some(expected), "{text} with {steps} steps");
            outcome
        };
        let shortages = (0..).take_while(|steps| run(*steps).is_err()).count();
        assert!(shortages > 5, "{text}");
    }
}

#[test]
fn values_need_memory_while_they_are_kept_and_time_in_any_case() {
    let text = "a".repeat(10_000);
    let literal = format!("[{}]", ["i"; 1000].join(","));
    for built in [
        "text.split('')",
        "text.findAll('a')",
        "text + text",
        "text.upperAscii()",
        "bytes(text)",
        "[text].join()",
        "lists.range(1000)",
        &literal,
    ] {
        let run = |has_place: bool, iteration: &str| {
            let expression = format!("['{text}'].all(text, lists.range(250).{iteration})");
            let program = Environment::kubernetes().compile(&expression).unwrap();
            let grant = |need| match need {
                Need::Place => has_place,
                Need::Memory(bytes) => bytes <= 1 << 20,
            };
            Budget::run(Allowance::default(), &grant, |budget| evaluate_within(&program, budget))
        };
        let keeping = run(true, &format!("map(i, {built}).size() > 0"));
        assert!(matches!(keeping, Err(Shortage(Need::Memory(_)))), "{built}");

        let dropping = format!("all(i, ({built}).size() > 0)");
        assert!(run(true, &dropping).is_ok(), "{built}");
        if built.contains("split") {
            assert_eq!(run(false, &dropping), Err(Shortage(Need::Place)));
        }
    }
}

mod long {
    use super::*;

    /// Costs do not depend on how large the parts of lists are, and loops can double them in each step.
    #[test]
    fn values_that_grow_in_each_step_are_stopped() {
        let steps = |start: &str, step: &str, end: &str| format!("{start}{}{end}", step.repeat(60));
        for text in [
        steps("[[1]]", ".map(x, x + x)", ".size() == 1"),
        steps("[dyn(1)]", ".map(x, dyn([x, x]))", " == [1]"),
        steps("[dyn(1)]", ".map(x, dyn([x, x]))", ".map(x, [x].indexOf(x)) == []"),
        steps("[dyn(1)]", ".map(x, dyn([x, x]))", ".map(x, '%s'.format([x])) == []"),
        steps("[dyn(1)]", ".map(x, dyn([x, x]))", ".map(x, dyn([x]).flatten(99)) == []"),
        steps("[[1]]", ".map(x, [x, x].flatten())", ".size() == 1"),
        "lists.range(20000).map(i, 'aaaaaaaa'.replace('a', 'aaaaaaaaaa'.replace('a', 'aaaaaaaaaa'.replace('a', 'aaaaaaaaaa')))).size() == 1".to_owned(),
        format!("'{}'.findAll('a.*b|a').size() == 1", "a".repeat(20_000)),
    ] {
        // The last comparison of two different lists may end early.
        let result = evaluate(&text);
        let is_stopped = result.as_ref().is_err_and(|error| error.contains("limit exceeded") || error.contains("type"));
        assert!(is_stopped || result.as_deref() == Ok("false"), "{text}: {result:?}");
    }

        // Errors quote the beginning of large values.
        let join = steps("[dyn(1)]", ".map(x, dyn([x, x]))", ".map(x, dyn([dyn('a'), x]).join()) == []");
        let error = evaluate(&join).unwrap_err();
        assert!(error.starts_with("join: invalid input: [[[") && error.len() < 20_000, "{}", error.len());
    }
}
