//! Random CEL expressions about a custom object, and what holds for all of them.

use crate::documents::Choices;
use pintle_cel::{DeclaredType, Environment, EvalError, Type, Val};
use pintle_meta::Value;
use pintle_meta::evaluation::Budget;
use pintle_meta::value::parse;
use pintle_schema::structural::Structural;
use pintle_schema::validation_rules::declared_type;
use std::sync::LazyLock;

/// Nested operators and calls.
const DEPTH_MAX: usize = 10;
/// Cost limit of an evaluation.
const COST_MAX: u64 = 20_000;

const SCHEMA: &str = r#"{"type":"object","properties":{
    "text":{"type":"string","maxLength":10},"count":{"type":"integer"},"port":{"x-kubernetes-int-or-string":true},
    "ratio":{"type":"number"},"time":{"type":"string","format":"date-time"},
    "set":{"type":"array","x-kubernetes-list-type":"set","items":{"type":"string"}},
    "items":{"type":"array","maxItems":5,"x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["name"],
        "items":{"type":"object","properties":{"name":{"type":"string"},"value":{"type":"integer"}}}},
    "labels":{"type":"object","additionalProperties":{"type":"string"}},
    "any":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}"#;
const OBJECT: &str = r#"{"text":"a b,c","count":3,"port":"80%","ratio":0.5,"time":"2026-01-02T03:04:05Z","set":["a","b"],
    "items":[{"name":"a","value":1},{"name":"b"}],"labels":{"a":"1","b.c/d":""},"any":{"a":[1,"2",{"b":null}]}}"#;

const LEAVES: [&str; 29] = [
    "self",
    "old",
    "x",
    "y",
    "self.text",
    "self.count",
    "self.port",
    "self.ratio",
    "self.time",
    "self.set",
    "self.items",
    "self.labels",
    "old.any",
    "old.items",
    "0",
    "1",
    "2u",
    "-9223372036854775808",
    "1.5",
    "'a'",
    "'%s %d'",
    "b'a'",
    "true",
    "null",
    "[]",
    "{}",
    "dyn([1, 2])",
    "duration('1s')",
    "lists.range(9)",
];
const OPERATORS: [&str; 14] = ["&&", "||", "==", "!=", "<", "<=", ">", ">=", "in", "+", "-", "*", "/", "%"];
const FIELDS: [&str; 10] =
    ["text", "count", "port", "set", "items", "labels", "any", "name", "value", "b__dot__c__slash__d"];
const FUNCTIONS: [&str; 37] = [
    "size",
    "int",
    "uint",
    "double",
    "string",
    "bytes",
    "bool",
    "type",
    "dyn",
    "has",
    "duration",
    "timestamp",
    "matches",
    "quantity",
    "isQuantity",
    "url",
    "isURL",
    "ip",
    "isIP",
    "ip.isCanonical",
    "cidr",
    "isCIDR",
    "semver",
    "isSemver",
    "sign",
    "optional.of",
    "optional.ofNonZeroValue",
    "optional.none",
    "optional.unwrap",
    "sets.contains",
    "sets.equivalent",
    "sets.intersects",
    "lists.range",
    "strings.quote",
    "format.named",
    "format.uuid",
    "unknown",
];
const METHODS: [&str; 70] = [
    "size",
    "matches",
    "contains",
    "startsWith",
    "endsWith",
    "charAt",
    "indexOf",
    "lastIndexOf",
    "lowerAscii",
    "upperAscii",
    "trim",
    "replace",
    "split",
    "substring",
    "format",
    "join",
    "find",
    "findAll",
    "isSorted",
    "sum",
    "min",
    "max",
    "slice",
    "flatten",
    "reverse",
    "distinct",
    "sort",
    "first",
    "last",
    "unwrapOpt",
    "hasValue",
    "value",
    "or",
    "orValue",
    "validate",
    "getScheme",
    "getHost",
    "getHostname",
    "getPort",
    "getEscapedPath",
    "getQuery",
    "family",
    "isLoopback",
    "isUnspecified",
    "containsIP",
    "containsCIDR",
    "masked",
    "prefixLength",
    "ip",
    "asInteger",
    "isInteger",
    "asApproximateFloat",
    "add",
    "sub",
    "compareTo",
    "isLessThan",
    "isGreaterThan",
    "major",
    "getFullYear",
    "getMonth",
    "getDayOfWeek",
    "getDate",
    "getHours",
    "getMinutes",
    "getSeconds",
    "getMilliseconds",
    "getDayOfYear",
    "getDayOfMonth",
    "patch",
    "unknown",
];
const MACROS: [&str; 8] = ["all", "exists", "exists_one", "map", "filter", "sortBy", "optMap", "optFlatMap"];
const TWO_VARIABLE_MACROS: [&str; 6] =
    ["all", "exists", "existsOne", "transformList", "transformMap", "transformMapEntry"];

/// Variables of all expressions.
struct Variables {
    environment: Environment,
    ty: DeclaredType,
    object: Value,
}

static VARIABLES: LazyLock<Variables> = LazyLock::new(|| {
    let json = |text: &str| parse(text.as_bytes()).expect("valid JSON");
    let schema = Structural::compile(&json(SCHEMA)).expect("a valid schema");
    let ty = declared_type(&schema, false).expect("expressions can use all fields");
    let environment = Environment::kubernetes()
        .with_variable("self", ty.ty_named("selfType".to_owned()))
        .with_variable("old", Type::Dyn);
    Variables { environment, ty, object: json(OBJECT) }
});

/// Generates an expression. Most have the right syntax, and many the right types.
pub fn expression(choices: &mut Choices<'_>) -> String {
    let mut text = String::new();
    write(choices, 0, &mut text);
    text
}

fn write(choices: &mut Choices<'_>, depth: usize, text: &mut String) {
    let form = if depth < DEPTH_MAX { choices.below(20) } else { 0 };
    let mut part = |choices: &mut Choices<'_>, before: &str| {
        text.push_str(before);
        write(choices, depth + 1, text);
    };

    match form {
        8 | 9 => {
            part(choices, "(");
            let operator = choices.one_of(&OPERATORS);
            part(choices, &format!(" {operator} "));
            text.push(')');
        }
        10 => {
            let sign = choices.one_of(&["!", "-", "!!", "- -"]);
            part(choices, sign);
        }
        11 => {
            part(choices, "(");
            part(choices, " ? ");
            part(choices, " : ");
            text.push(')');
        }
        12 => {
            let optional = choices.one_of(&["", "", "?"]);
            part(choices, &format!("[{optional}"));
            part(choices, ", ");
            text.push(']');
        }
        13 => {
            part(choices, "{");
            part(choices, ": ");
            text.push('}');
        }
        14 => {
            part(choices, "");
            let name = choices.one_of(&MACROS);
            let variable = choices.one_of(&["x", "y"]);
            part(choices, &format!(".{name}({variable}, "));
            text.push(')');
        }
        15 => {
            part(choices, "");
            let name = choices.one_of(&TWO_VARIABLE_MACROS);
            part(choices, &format!(".{name}(x, y, "));
            text.push(')');
        }
        16 => {
            part(choices, "");
            let name = choices.one_of(&METHODS);
            part(choices, &format!(".{name}("));
            let more = choices.below(3);
            (0..more).for_each(|_| part(choices, ", "));
            text.push(')');
        }
        17 => {
            let name = choices.one_of(&FUNCTIONS);
            part(choices, &format!("{name}("));
            if choices.below(4) == 0 {
                part(choices, ", ");
            }
            text.push(')');
        }
        18 => {
            part(choices, "");
            let optional = choices.one_of(&["", "?"]);
            part(choices, &format!("[{optional}"));
            text.push(']');
        }
        19 => {
            part(choices, "");
            text.push_str(choices.one_of(&[".", ".", ".?"]));
            text.push_str(choices.one_of(&FIELDS));
        }
        // Methods without arguments.
        7 => {
            part(choices, "");
            text.push_str(&format!(".{}()", choices.one_of(&METHODS)));
        }
        _ => text.push_str(choices.one_of(&LEAVES)),
    }
}

/// Compiles and evaluates an expression. Its cost must be the lowest limit that does not stop it.
pub fn check(text: &str) {
    let Variables { environment, ty, object } = &*VARIABLES;
    let program = match environment.compile(text) {
        Ok(program) => program,
        Err(error) => {
            assert!(
                !error.issues().is_empty() && error.to_string().starts_with("ERROR: <input>:"),
                "{text}: {error}"
            );
            return;
        }
    };

    program.estimate_cost(ty);
    let variables =
        [("self", ty.read(object, None).expect("the object is valid")), ("old", Val::from_json(object))];
    let evaluate = |limit: u64| {
        let mut left = limit;
        (program.evaluate(&variables, &mut left), limit - left)
    };

    let (result, cost) = evaluate(COST_MAX);
    match result {
        Err(EvalError::CostLimit) => return,
        Err(error) => assert!(!error.to_string().is_empty(), "{text}"),
        // Some values have no form in JSON.
        Ok(value) => {
            assert!(value.to_json(Budget::UNLIMITED).is_ok() || !value.to_string().is_empty(), "{text}")
        }
    }

    if let Some(less) = cost.checked_sub(1) {
        assert_eq!(evaluate(less).0.err(), Some(EvalError::CostLimit), "{text} costs {cost}");
    }
}
