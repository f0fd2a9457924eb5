//! Semantic versions.
//!
//! Upstream: library.SemverLib

use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::value::{Extension, Val};
use pintle_meta::field::go_quote;
use semver::Version;
use std::cmp::Ordering;

pub(super) fn declarations() -> Vec<Declaration> {
    vec![
        ("string_to_semver", "semver(string): Semver", parse),
        ("string_bool_to_semver", "semver(string, bool): Semver", parse),
        ("is_semver_string", "isSemver(string): bool", |_, values| {
            Ok(Val::Bool(version_of(values)?.is_ok()))
        }),
        ("is_semver_string_bool", "isSemver(string, bool): bool", |_, values| {
            Ok(Val::Bool(version_of(values)?.is_ok()))
        }),
        ("semver_is_greater_than", "Semver.isGreaterThan(Semver): bool", |_, values| {
            compare(values, |order| Val::Bool(order.is_gt()))
        }),
        ("semver_is_less_than", "Semver.isLessThan(Semver): bool", |_, values| {
            compare(values, |order| Val::Bool(order.is_lt()))
        }),
        ("semver_compare_to", "Semver.compareTo(Semver): int", |_, values| {
            compare(values, |order| Val::Int(order as i64))
        }),
        ("semver_major", "Semver.major(): int", |_, values| version_part(values, |version| version.major)),
        ("semver_minor", "Semver.minor(): int", |_, values| version_part(values, |version| version.minor)),
        ("semver_patch", "Semver.patch(): int", |_, values| version_part(values, |version| version.patch)),
    ]
}

fn parse<'a>(_: &Context<'_>, values: &[Val<'a>]) -> Evaluated<'a> {
    version_of(values)?.map(|version| Val::extension(Extension::Semver(version))).map_err(EvalError::new)
}

/// The outer error is that of the call, the inner one that of the version.
fn version_of(values: &[Val<'_>]) -> Result<Result<Version, String>, EvalError> {
    let (text, normalize) = match values {
        [Val::String(text)] => (text, false),
        [Val::String(text), Val::Bool(normalize)] => (text, *normalize),
        _ => return Err(EvalError::NoOverload),
    };

    Ok(if normalize { normalized(text).and_then(|text| parse_version(&text)) } else { parse_version(text) })
}

/// Upstream: semver.Parse of github.com/blang/semver
fn parse_version(text: &str) -> Result<Version, String> {
    if text.is_empty() {
        return Err("Version string empty".to_owned());
    }

    let [major, minor, rest] = text.splitn(3, '.').collect::<Vec<_>>()[..] else {
        return Err("No Major.Minor.Patch elements found".to_owned());
    };
    let (rest, build) = rest.split_once('+').map_or((rest, None), |(rest, build)| (rest, Some(build)));
    let (patch, pre) = rest.split_once('-').map_or((rest, None), |(patch, pre)| (patch, Some(pre)));

    // These checks give the error messages of the Go library.
    for (name, digits) in [("Major number", major), ("Minor number", minor), ("Patch number", patch)] {
        if !is_number(digits) {
            return Err(format!(
                "Invalid character(s) found in {} {}",
                name.to_lowercase(),
                go_quote(digits)
            ));
        }
        check_number(name, digits)?;
    }

    for part in pre.into_iter().flat_map(|pre| pre.split('.')) {
        check_identifier("Prerelease", part)?;
        if is_number(part) {
            check_number("Numeric PreRelease version", part)?;
        }
    }

    for part in build.into_iter().flat_map(|build| build.split('.')) {
        check_identifier("Build meta data", part)?;
    }

    Version::parse(text).map_err(|error| error.to_string())
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

fn check_number(name: &str, digits: &str) -> Result<(), String> {
    if digits.len() > 1 && digits.starts_with('0') {
        return Err(format!("{name} must not contain leading zeroes \"{digits}\""));
    }
    if digits.parse::<u64>().is_err() {
        let reason = if digits.is_empty() { "invalid syntax" } else { "value out of range" };
        return Err(format!("strconv.ParseUint: parsing \"{digits}\": {reason}"));
    }
    Ok(())
}

fn check_identifier(name: &str, text: &str) -> Result<(), String> {
    if text.is_empty() {
        return Err(format!("{name} is empty"));
    }
    if !text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
        return Err(format!("Invalid character(s) found in {} {}", name.to_lowercase(), go_quote(text)));
    }
    Ok(())
}

/// Removes a `v` and leading zeros, and adds missing parts.
///
/// Upstream: library.normalizeAndParse
fn normalized(text: &str) -> Result<String, String> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let without_leading_zeros = |part: &str| {
        if part.len() <= 1 {
            return part.to_owned();
        }

        let digits = part.trim_start_matches('0');
        if digits.starts_with(|c: char| c.is_ascii_digit()) {
            digits.to_owned()
        } else {
            format!("0{digits}")
        }
    };

    let mut parts: Vec<String> = text.splitn(3, '.').map(without_leading_zeros).collect();
    if parts.len() < 3 && parts.last().is_some_and(|last| last.contains(['+', '-'])) {
        return Err("short version cannot contain PreRelease/Build meta data".to_owned());
    }

    parts.resize(3, "0".to_owned());
    Ok(parts.join("."))
}

fn version<'v>(value: &'v Val<'_>) -> Result<&'v Version, EvalError> {
    match value {
        Val::Extension(value) if let Extension::Semver(version) = &**value => Ok(version),
        _ => Err(EvalError::NoOverload),
    }
}

fn compare<'a>(values: &[Val<'a>], result: fn(Ordering) -> Val<'a>) -> Evaluated<'a> {
    let [first, second] = values else { return Err(EvalError::NoOverload) };
    Ok(result(version(first)?.cmp_precedence(version(second)?)))
}

fn version_part<'a>(values: &[Val<'a>], read: fn(&Version) -> u64) -> Evaluated<'a> {
    let [value] = values else { return Err(EvalError::NoOverload) };
    Ok(Val::Int(read(version(value)?) as i64))
}
