//! `--disabled-metrics`, `--allow-metric-labels` and `--allow-metric-labels-manifest`.

use super::OptionErrors;
use crate::flags::FlagValues;
use pintle_meta::Value;
use pintle_schema::yaml;
use pintle_telemetry::MetricSelection;
use std::path::Path;

const LABELS: &str = "allow-metric-labels";
const MANIFEST: &str = "allow-metric-labels-manifest";

/// Reads the selection.
///
/// Upstream: metrics.Options.Apply
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors) -> MetricSelection {
    let mut selection = MetricSelection::default();
    for name in flags.list("disabled-metrics") {
        if is_name(&name) {
            selection.disabled.insert(name);
        } else {
            errors.add(format!("--disabled-metrics: {name:?} is not the name of a metric"));
        }
    }

    let (flag, pairs) = allowed_values(flags, errors);
    for (key, values) in pairs {
        match key.split_once(',') {
            Some((metric, label)) if is_name(metric) && is_name(label) => {
                let labels = selection.allowed_values.entry(metric.to_owned()).or_default();
                labels.insert(label.to_owned(), values.split(',').map(str::to_owned).collect());
            }
            _ => errors.add(format!("--{flag}: {key:?} is invalid: keys have the form metric,label")),
        }
    }
    selection
}

/// The flag that counts, and its pairs of `metric,label` and `value,value`.
fn allowed_values(flags: &FlagValues, errors: &mut OptionErrors) -> (&'static str, Vec<(String, String)>) {
    let Some(path) = flags.path(MANIFEST) else { return (LABELS, flags.pairs(LABELS)) };
    if flags.has(LABELS) {
        errors.add(format!("--{MANIFEST} can't be used with --{LABELS}"));
        return (LABELS, flags.pairs(LABELS));
    }

    let pairs = manifest(&path).unwrap_or_else(|why| {
        errors.add(format!("--{MANIFEST}: {}: {why}", path.display()));
        Vec::new()
    });
    (MANIFEST, pairs)
}

fn manifest(path: &Path) -> Result<Vec<(String, String)>, String> {
    const FORM: &str = r#"expected lines such as `"metric,label": "value,value"`"#;

    let text = std::fs::read(path).map_err(|error| error.to_string())?;
    let document = yaml::parse(&text).map_err(|error| error.to_string())?.value;
    if document.is_null() {
        return Ok(Vec::new());
    }

    let mut pairs = Vec::new();
    for (key, values) in document.as_map().ok_or(FORM)?.iter() {
        let values = match values {
            Value::Null => String::new(),
            Value::Int(number) => number.to_string(),
            Value::Bool(value) => value.to_string(),
            other => other.as_str().ok_or(FORM)?.to_owned(),
        };
        pairs.push((key.to_string(), values));
    }
    Ok(pairs)
}

/// Whether a metric or a label can have this name.
fn is_name(name: &str) -> bool {
    let is_allowed = |char: char| char.is_ascii_alphanumeric() || char == '_' || char == ':';
    name.starts_with(|first: char| !first.is_ascii_digit()) && name.chars().all(is_allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Allowed values as `metric label value...`, and the number of errors.
    fn allowed(words: &[&str]) -> (Vec<String>, usize) {
        let mut errors = OptionErrors::default();
        let selection = read(&FlagValues::from_words(words).unwrap(), &mut errors);

        let mut lines = Vec::new();
        for (metric, labels) in selection.allowed_values {
            for (label, values) in labels {
                lines.push(format!("{metric} {label} {}", Vec::from_iter(values).join(" ")));
            }
        }
        (lines, errors.0.len())
    }

    #[test]
    fn one_pair_needs_no_quotes_and_several_do() {
        let words = ["--allow-metric-labels=a,b=1,2", r#"--allow-metric-labels="a,c=3","d,e=4,5",f=6"#];
        assert_eq!(
            allowed(&words),
            (vec!["a b 1 2".to_owned(), "a c 3".to_owned(), "d e 4 5".to_owned()], 1)
        );
    }

    #[test]
    fn manifest_must_exist_and_excludes_the_flag() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        std::fs::write(&path, "a,b: x,z\na,code: 200\n").unwrap();
        let flag = format!("--{MANIFEST}={}", path.display());

        assert_eq!(allowed(&[&flag]), (vec!["a b x z".to_owned(), "a code 200".to_owned()], 0));
        assert_eq!(allowed(&[&flag, "--allow-metric-labels=c,d=1"]), (vec!["c d 1".to_owned()], 1));

        path.close().unwrap();
        assert_eq!(allowed(&[&flag]), (Vec::new(), 1));
    }
}
