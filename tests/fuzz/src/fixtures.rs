//! Published fixtures with values in all fields, modified at random. Without the published data there are none.

use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_samples::documents::Choices;
use pintle_samples::object::Kind;
use std::collections::HashMap;
use std::sync::LazyLock;

/// Maximum number of modifications.
const CHANGES_MAX: usize = 12;

static FIXTURES: LazyLock<HashMap<String, Value>> = LazyLock::new(|| {
    let Some(directory) = pintle_skip::external_data("kubernetes/roundtrip") else { return HashMap::new() };

    let files = directory.read_dir().expect("the fixtures are readable");
    let json = files.flatten().filter(|file| file.path().extension().is_some_and(|ending| ending == "json"));
    let read = |file: std::fs::DirEntry| {
        Some((file.file_name().to_str()?.to_owned(), parse(&std::fs::read(file.path()).ok()?).ok()?))
    };
    json.filter_map(read).collect()
});

/// Modified fixture of a kind.
pub fn changed(kind: &Kind, choices: &mut Choices<'_>) -> Option<Value> {
    let name = &kind.version().kind;
    let group = if name.group.is_empty() { "core" } else { name.group.as_str() };
    let mut document = FIXTURES.get(&format!("{group}.{}.{}.json", name.version, name.kind))?.clone();

    for _ in 0..choices.below(CHANGES_MAX) {
        change(&mut document, choices);
    }
    Some(document)
}

/// Modifies `value` or something below it.
fn change(value: &mut Value, choices: &mut Choices<'_>) {
    let stays_here = choices.below(6) == 0;
    match value {
        Value::Map(map) if !map.is_empty() && !stays_here => {
            let index = choices.below(map.len());
            if choices.below(5) == 0 {
                let key = map.keys().nth(index).cloned().unwrap_or_default();
                map.remove(&key);
            } else if let Some((_, member)) = map.iter_mut().nth(index) {
                change(member, choices);
            }
        }
        Value::List(list) if !list.is_empty() && !stays_here => {
            let index = choices.below(list.len());
            if choices.below(4) == 0 {
                let copy = list[index].clone();
                list.push(copy);
            } else {
                change(&mut list.make_mut()[index], choices);
            }
        }
        other => *other = unusual(other, choices),
    }
}

/// Unusual value of the same type, mostly invalid.
fn unusual(value: &Value, choices: &mut Choices<'_>) -> Value {
    const TEXTS: [&str; 16] = [
        "",
        "a",
        "-",
        "a/b",
        "a.b/c",
        "*",
        "0",
        "-1",
        "1Gi",
        "100m",
        "10.0.0.1",
        "::1",
        "10.0.0.0/8",
        "True",
        "..",
        "é\u{0}",
    ];
    const NUMBERS: [i64; 8] = [0, 1, -1, 80, 65_536, i32::MAX as i64, i64::MAX, i64::MIN];

    match value {
        Value::Int(_) => Value::Int(NUMBERS[choices.below(NUMBERS.len())]),
        Value::Bool(flag) => Value::Bool(!flag),
        Value::String(_) => TEXTS[choices.below(TEXTS.len())].into(),
        _ => Value::Null,
    }
}
