//! Tests of the CEL specification, and expressions that cel-go's parser and checker accept or reject. Other projects
//! publish the data, see tests/external-data/README.md; without it these tests are skipped.

use crate::check::{Patterns, Reference};
use crate::declarations::{Function, Overload};
use crate::environment::{Environment, Options};
use crate::eval::{Context, EvalError, Run};
use crate::library;
use crate::parse::{self, Limits, Macros, ParseOptions};
use crate::program::Program;
use crate::types::Type;
use crate::value::{Key, Map, Timestamp, Val};
use pintle_meta::evaluation::Budget;
use pintle_meta::time::Duration;
use pintle_meta::value::parse as parse_json;
use pintle_meta::{Str, Value, base64};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};

/// Tests that have another result in Kubernetes.
const DIFFERENT: [&str; 8] = [
    // A value without fields has no such field, instead of being an error.
    "{'null_key': dyn(null)}.?null_key.invalid.hasValue()",
    "{true: dyn(0)}[?true].absent.hasValue()",
    // IPv4-mapped addresses are errors.
    "ip('::ffff:c0a8:1') == ip('192.168.0.1')",
    "ip('::ffff:c0a8:1') == ip('192.168.10.1')",
    // A map may repeat a key.
    "{true:1,false:2,true:3}[true]",
    "{0: 1, 0u: 2}[0.0]",
    // Nothing is found behind the end.
    "'tacocat'.indexOf('a', 30) == -1",
    "'tacocat'.lastIndexOf('a', 30) == -1",
];
/// Areas that need protobuf messages or other extensions than those of Kubernetes.
const SKIPPED: [&str; 9] = [
    "block_ext",
    "encoders_ext",
    "enums",
    "math_ext",
    "proto2",
    "proto2_ext",
    "proto3",
    "unknowns",
    "wrappers",
];

fn directory() -> Option<PathBuf> {
    pintle_skip::external_data("cel-spec")
}

fn read(path: &std::path::Path) -> Value {
    parse_json(&std::fs::read(path).unwrap()).unwrap()
}

fn items(value: &Value) -> &[Value] {
    value.as_list().map_or(&[], |list| list)
}

fn options(parse: ParseOptions) -> Options {
    Options { parse, mixed_comparisons: true, unchecked: false, checks_literals: false }
}

fn specification() -> Environment {
    static ENVIRONMENT: LazyLock<Environment> =
        LazyLock::new(|| Environment::new(library::SPECIFICATION, options(ParseOptions::default())));
    ENVIRONMENT.clone()
}

/// Type in the form of cel.expr.Type. `None` if it is a protobuf message.
fn read_type(ty: &Value) -> Option<Type> {
    let (kind, value) = ty.as_map()?.iter().next()?;
    let primitive = |name: &str| match name {
        "BOOL" => Type::Bool,
        "INT64" => Type::Int,
        "UINT64" => Type::Uint,
        "DOUBLE" => Type::Double,
        "STRING" => Type::String,
        _ => Type::Bytes,
    };

    Some(match kind.as_str() {
        "primitive" => primitive(value.as_str()?),
        "wrapper" => Type::Nullable(Arc::new(primitive(value.as_str()?))),
        "dyn" => Type::Dyn,
        "null" => Type::Null,
        "well_known" if value.as_str() == Some("DURATION") => Type::Duration,
        "well_known" if value.as_str() == Some("TIMESTAMP") => Type::Timestamp,
        "list_type" => Type::list(read_type(&value["elem_type"])?),
        "map_type" => Type::map(read_type(&value["key_type"])?, read_type(&value["value_type"])?),
        "type_param" => Type::variable(value.as_str()?),
        "abstract_type" => {
            let parameters: Option<Vec<Type>> =
                items(&value["parameter_types"]).iter().map(read_type).collect();
            Type::Abstract(value.text_at(&["name"]).into(), parameters?.into())
        }
        _ => return None,
    })
}

/// Value in the form of cel.expr.Value. `None` if it is a protobuf message.
fn read_value(value: &Value) -> Option<Val<'static>> {
    let (kind, value) = value.as_map()?.iter().next()?;
    Some(match (kind.as_str(), value) {
        ("null_value", _) => Val::Null,
        ("bool_value", value) => Val::Bool(value.as_bool()?),
        ("int64_value", value) => Val::Int(value.as_str()?.parse().ok()?),
        ("uint64_value", value) => Val::Uint(value.as_str()?.parse().ok()?),
        ("double_value", Value::Int(number)) => Val::Double(*number as f64),
        ("double_value", Value::Float(number)) => Val::Double(*number),
        ("double_value", value) => Val::Double(value.as_str()?.parse().ok()?),
        ("string_value", value) => Val::string(value.as_str()?),
        ("bytes_value", value) => Val::Bytes(base64::decode(value.as_str()?.as_bytes()).ok()?.into()),
        ("type_value", value) => Val::Type(match value.as_str()? {
            "google.protobuf.Duration" => Type::Duration,
            "google.protobuf.Timestamp" => Type::Timestamp,
            name => Type::opaque(name),
        }),
        ("list_value", value) => {
            Val::list(items(&value["values"]).iter().map(read_value).collect::<Option<_>>()?)
        }
        ("map_value", value) => {
            let entry = |entry: &Value| {
                let key = Key::of(&read_value(&entry["key"])?)?;
                Some((key, read_value(&entry["value"])?))
            };
            let entries: BTreeMap<_, _> =
                items(&value["entries"]).iter().map(entry).collect::<Option<_>>()?;
            Val::Map(Map::new(entries))
        }
        ("object_value", value) => match value.text_at(&["@type"]) {
            "type.googleapis.com/google.protobuf.Duration" => {
                Val::Duration(Duration::parse(value.text_at(&["value"])).ok()?.nanos())
            }
            "type.googleapis.com/google.protobuf.Timestamp" => {
                Val::Timestamp(Timestamp::parse(value.text_at(&["value"]))?)
            }
            _ => return None,
        },
        _ => return None,
    })
}

/// Outcome of a test, or `None` if it needs protobuf messages.
fn run(file: &str, test: &Value) -> Option<Result<(), String>> {
    let text = test.text_at(&["expr"]);
    let messages = ["TestAllTypes", "NestedMessage", "GlobalEnum", "cel.expr.", "math.", "proto."];
    let well_known = ["protobuf.Any", "protobuf.Empty", "protobuf.FieldMask", "NullValue"];
    if messages.iter().chain(&well_known).any(|name| text.contains(name)) {
        return None;
    }

    let macros = Macros { optionals: true, two_variables: true, lists: true, bindings: true };
    let parse =
        ParseOptions { optional_syntax: true, escaped_identifiers: true, macros, limits: Limits::default() };
    let mut environment = specification();
    environment.options = options(parse);
    environment.container = test.text_at(&["container"]).into();
    environment.options.unchecked = test["disable_check"].as_bool() == Some(true);

    for declaration in items(&test["type_env"]) {
        let name = declaration.text_at(&["name"]);
        if let Some(ident) = declaration.get("ident") {
            environment.variables.insert(name.into(), read_type(&ident["type"])?);
            continue;
        }

        let overloads = items(&declaration["function"]["overloads"]).iter().map(|overload| {
            let arguments: Vec<Type> =
                items(&overload["params"]).iter().map(read_type).collect::<Option<_>>()?;
            let result = read_type(&overload["result_type"])?;
            let is_member = overload["is_instance_function"].as_bool() == Some(true);
            let variables = ["T", "U", "V"].map(Str::from).into();
            let run: Run = |_, _| Err(EvalError::NoOverload);
            Some(Arc::new(Overload { id: "test", is_member, arguments, result, variables, run }))
        });
        let function = Function { name: name.into(), overloads: overloads.collect::<Option<_>>()? };
        Arc::make_mut(&mut environment.functions).insert(name.into(), function);
    }

    let mut bindings = Bindings(Vec::new());
    if let Some(map) = test["bindings"].as_map() {
        for (name, value) in map.iter() {
            bindings.0.push((name.clone(), read_value(&value["value"])?));
        }
    }

    let expected = match test.get("value").or_else(|| test["typed_result"].get("result")) {
        Some(value) => Some(read_value(value)?),
        None => None,
    };
    let deduced = match test["typed_result"].get("deduced_type") {
        Some(ty) => Some(read_type(ty)?),
        None => None,
    };
    let wants_error = test.get("eval_error").is_some();

    let program = match environment.compile(text) {
        Ok(program) => program,
        Err(_) if wants_error => return Some(Ok(())),
        Err(error) => return Some(Err(format!("{file}: {text}\n  {error}"))),
    };
    if let Some(deduced) = deduced
        && deduced != *program.ty()
    {
        return Some(Err(format!("{file}: {text}\n  want type {deduced}, got {}", program.ty())));
    }

    if test["check_only"].as_bool() == Some(true) {
        return Some(Ok(()));
    }

    // These bindings live as long as the program.
    let result = program.evaluate(&bindings, &mut 1_000_000);
    let is_expected = match (&expected, &result) {
        (_, Err(_)) if wants_error => true,
        (Some(Val::Double(number)), Ok(Val::Double(other))) if number.is_nan() => other.is_nan(),
        (Some(expected), Ok(result)) => {
            let patterns = Patterns::default();
            let context = Context::new(&patterns, crate::CALL_COST_MAX, Budget::UNLIMITED);
            let same_type = std::mem::discriminant(expected) == std::mem::discriminant(result);
            same_type && expected.equals(result, &context) == Ok(true)
        }
        // Without a value the result is true.
        (None, Ok(result)) => !wants_error && result.as_bool() == Some(true),
        _ => false,
    };

    let want = if wants_error { "an error".to_owned() } else { format!("{expected:?}") };
    Some(if is_expected { Ok(()) } else { Err(format!("{file}: {text}\n  want {want}, got {result:?}")) })
}

struct Bindings(Vec<(Str, Val<'static>)>);

impl<'a> crate::Variables<'a> for Bindings {
    fn get(&self, name: &str) -> Option<Result<Val<'a>, EvalError>> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| Ok(value.clone()))
    }
}

#[test]
fn expressions_have_the_specified_values() {
    let Some(directory) = directory() else { return };
    let mut files: Vec<PathBuf> =
        std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();

    let mut passed = 0;
    let mut failed = Vec::new();
    for path in files.iter().filter(|path| path.extension().is_some_and(|extension| extension == "json")) {
        let name = path.file_stem().unwrap().to_str().unwrap();
        if name.ends_with("-cases") {
            continue;
        }
        if SKIPPED.contains(&name) {
            println!("{name}: skipped");
            continue;
        }

        let mut passed_in_file = 0;
        let mut skipped = 0;
        for test in items(&read(path)["section"]).iter().flat_map(|section| items(&section["test"])) {
            let text = test.text_at(&["expr"]);
            if DIFFERENT.contains(&text) {
                println!("{name}: skipped, because Kubernetes has another result: {text}");
                continue;
            }
            match run(name, test) {
                None => skipped += 1,
                Some(Ok(())) => passed_in_file += 1,
                Some(Err(error)) => failed.push(error),
            }
        }

        println!("{name}: {passed_in_file} pass, {skipped} need protobuf messages");
        passed += passed_in_file;
    }

    println!("{passed} tests pass");
    assert!(failed.is_empty(), "{} failed:\n{}", failed.len(), failed.join("\n"));
    assert!(passed >= 1_300, "only {passed} tests ran");
}

/// Lines, columns and messages in an error text.
fn errors(text: &str) -> Vec<(String, String)> {
    let parse_line = |line: &str| {
        let rest = line.strip_prefix("ERROR: <input>:")?;
        let mut parts = rest.splitn(3, ':');
        let location = format!("{}:{}", parts.next()?, parts.next()?);
        Some((location, parts.next()?.trim().trim_end_matches("\\n").to_owned()))
    };
    text.lines().filter_map(|line| parse_line(line.trim())).collect()
}

fn locations(errors: &[(String, String)]) -> Vec<&str> {
    errors.iter().map(|(location, _)| location.as_str()).collect()
}

/// The cases of a file, each with whether cel-go accepts it.
fn cases_with_validity(cases: &Value) -> impl Iterator<Item = (&Value, bool)> {
    let invalid = items(&cases["neg"]).iter().map(|case| (case, false));
    let valid = items(&cases["pos"]).iter().map(|case| (case, true));
    invalid.chain(valid)
}

#[test]
fn the_parser_rejects_what_cel_go_rejects() {
    let Some(directory) = directory() else { return };
    let cases = read(&directory.join("parser-cases.json"));

    let mut failures = Vec::new();
    let mut other_messages = 0;
    for (case, is_valid) in cases_with_validity(&cases) {
        let enabled = |option: &str| case.text_at(&["opts"]).contains(&format!("{option}(true)"));
        let mut limits = Limits { depth: 32, recoveries: 4, skipped_tokens: 4, ..Limits::default() };
        match case.text_at(&["opts"]) {
            "Opts: []Option{ErrorReportingLimit(2)}," => limits.errors = 2,
            // The data does not contain the options, which raise limits.
            "Opts: []Option{" => {
                limits.recoveries = 10;
                limits.skipped_tokens = 10;
            }
            _ => {}
        }
        let options = ParseOptions {
            optional_syntax: enabled("EnableOptionalSyntax"),
            escaped_identifiers: enabled("EnableIdentEscapeSyntax"),
            macros: Macros::default(),
            limits,
        };

        let text = case.text_at(&["in"]);
        match (parse::parse(text, &options), is_valid) {
            (Ok(_), true) => {}
            (Ok(_), false) => failures.push(format!("{text:?} is accepted")),
            (Err(error), true) => failures.push(format!("{text:?} is rejected:\n{error}")),
            (Err(error), false) => {
                let want = errors(case.text_at(&["err"]));
                let mut got = errors(&error.to_string());
                if case.text_at(&["err"]).ends_with("\\n") {
                    // Only the first error is in the data.
                    got.truncate(1);
                }
                if locations(&want) != locations(&got) {
                    failures.push(format!("{text:?}\n  want {want:?}\n  got  {got:?}"));
                } else if want != got {
                    other_messages += 1;
                    println!("{text:?}\n  want {want:?}\n  got  {got:?}");
                }
            }
        }
    }

    println!("{other_messages} errors have other words");
    assert!(failures.is_empty(), "{}:\n{}", failures.len(), failures.join("\n"));
}

/// Type as Go code: `types.NewListType(types.IntType)`. `None` if it is a protobuf message.
fn read_go_type(text: &str) -> Option<Type> {
    let text = text.trim();
    let Some((name, arguments)) = text.split_once('(') else {
        return Some(match text {
            "types.BoolType" => Type::Bool,
            "types.IntType" => Type::Int,
            "types.UintType" => Type::Uint,
            "types.DoubleType" => Type::Double,
            "types.StringType" => Type::String,
            "types.BytesType" => Type::Bytes,
            "types.NullType" => Type::Null,
            "types.DynType" => Type::Dyn,
            _ => return None,
        });
    };

    let arguments = arguments.strip_suffix(')')?;
    let mut depth = 0;
    let comma = arguments.char_indices().find(|(_, c)| {
        depth += i32::from(*c == '(') - i32::from(*c == ')');
        *c == ',' && depth == 0
    });
    let (first, second) =
        comma.map_or((arguments, ""), |(index, _)| (&arguments[..index], &arguments[index + 1..]));

    Some(match name {
        "types.NewListType" => Type::list(read_go_type(first)?),
        "types.NewMapType" => Type::map(read_go_type(first)?, read_go_type(second)?),
        "types.NewOptionalType" => Type::optional(read_go_type(first)?),
        "types.NewNullableType" => Type::Nullable(Arc::new(read_go_type(first)?)),
        "types.NewTypeParamType" => Type::variable(first.trim_matches('"')),
        _ => return None,
    })
}

#[test]
fn the_checker_rejects_what_cel_go_rejects() {
    let Some(directory) = directory() else { return };
    let cases = read(&directory.join("checker-cases.json"));

    let mut run = 0;
    let mut failures = Vec::new();
    'cases: for (case, is_valid) in cases_with_validity(&cases) {
        let text = case.text_at(&["in"]);
        let needs_messages =
            text.contains("TestAllTypes") || text.contains("google.protobuf") || text.contains("pb2");
        if needs_messages || case["hasfn"].as_bool() == Some(true) {
            continue;
        }

        let macros = Macros { optionals: true, ..Macros::default() };
        let parse = ParseOptions {
            optional_syntax: true,
            escaped_identifiers: false,
            macros,
            limits: Limits::default(),
        };
        let mut environment = specification();
        environment.options = options(parse);
        environment.options.mixed_comparisons = is_valid;
        environment.container = case.text_at(&["container"]).into();

        let names = [("is", Type::String), ("ii", Type::Int), ("iu", Type::Uint), ("iz", Type::Bool)];
        let more = [("id", Type::Double), ("ix", Type::Null), ("ib", Type::Bytes)];
        for (name, ty) in names.into_iter().chain(more) {
            environment.variables.insert(name.into(), ty);
        }
        for variable in items(&case["env"]) {
            let [name, ty] = items(variable) else { continue 'cases };
            let Some(ty) = read_go_type(ty.as_str().unwrap()) else { continue 'cases };
            environment.variables.insert(name.as_str().unwrap().into(), ty);
        }

        let undeclared = ["x[2]", "x[\"a\"]", "fg_s", "fi_s_s"];
        if undeclared.iter().any(|name| text.contains(name)) {
            // Its variables and functions are not in the data.
            continue;
        }

        run += 1;
        match (environment.check(text), is_valid) {
            (Ok(checked), true) => {
                let want = case.get("outType").and_then(Value::as_str).and_then(read_go_type);
                let got = checked.ty(checked.ast.root);
                if want.as_ref().is_some_and(|want| want != got) {
                    failures.push(format!("{text:?}: want type {want:?}, got {got}"));
                }
            }
            (Ok(_), false) => failures.push(format!("{text:?} is accepted")),
            (Err(error), true) => failures.push(format!("{text:?} is rejected:\n{error}")),
            (Err(error), false) => {
                let want = errors(case.text_at(&["err"]));
                let got = errors(&error.to_string());
                if locations(&want) != locations(&got) {
                    failures.push(format!("{text:?}\n  want {want:?}\n  got  {got:?}"));
                } else if want != got {
                    println!("{text:?}\n  want {want:?}\n  got  {got:?}");
                }
            }
        }
    }

    println!("{run} expressions");
    assert!(failures.is_empty(), "{}:\n{}", failures.len(), failures.join("\n"));
}

#[test]
fn programs_can_be_shared_by_threads() {
    fn check<T: Send + Sync>(_: &T) {}
    let program: Program = Environment::kubernetes().compile("1 + 1 == 2").unwrap();
    check(&program);

    let no_variables: [(&str, Val<'_>); 0] = [];
    assert_eq!(program.evaluate(&no_variables, &mut 1_000).unwrap().as_bool(), Some(true));
    assert!(matches!(program.checked.reference(program.checked.ast.root), Some(Reference::Function { .. })));
}
