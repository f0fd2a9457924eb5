//! `format`: texts with placeholders such as `%s` and `%.2f`. Kubernetes has the first version of the function; the
//! specification describes a later one, which prints lists, maps and floating point numbers differently.
//!
//! Upstream: ext.stringFormatter, ext.stringFormatValidator

use super::check_length;
use crate::declarations::Declaration;
use crate::eval::{Context, EvalError, Evaluated};
use crate::types::Type;
use crate::value::{Val, duration_text};
use pintle_meta::field::go_quote;

/// Digits after the point, if the placeholder does not say how many.
const PRECISION: usize = 6;
/// More digits are an error.
const PRECISION_MAX: usize = 1_000;
const SIGNATURE: &str = "string.format(list(dyn)): string";

pub(super) fn of_kubernetes() -> Vec<Declaration> {
    vec![("string_format", SIGNATURE, |context, values| {
        Formatter { context, is_first_version: true }.format(values)
    })]
}

#[cfg(test)]
pub(super) fn of_specification() -> Vec<Declaration> {
    vec![("string_format", SIGNATURE, |context, values| {
        Formatter { context, is_first_version: false }.format(values)
    })]
}

struct Formatter<'c, 'p> {
    context: &'c Context<'p>,
    is_first_version: bool,
}

/// Calls `visit` with the text before each placeholder, and with the number, letter and precision of the placeholder.
/// `count` is the number of values. Returns how many were used.
fn parse(
    text: &str,
    count: usize,
    mut visit: impl FnMut(&str, Option<(usize, char, usize)>) -> Result<(), EvalError>,
) -> Result<usize, EvalError> {
    let mut rest = text;
    let mut arg_index = 0;
    while let Some((before, after)) = rest.split_once('%') {
        if let Some(after) = after.strip_prefix('%') {
            visit(&rest[..=before.len()], None)?;
            rest = after;
            continue;
        }

        rest = after;
        if arg_index >= count && !rest.is_empty() {
            return Err(EvalError::new(format!("index {arg_index} out of range")));
        }
        let (clause, precision) = placeholder(&mut rest)?;
        visit(before, Some((arg_index, clause, precision)))?;
        arg_index += 1;
    }

    visit(rest, None)?;
    Ok(arg_index)
}

/// Error of a literal text for `count` values, with the expression that causes it. `subject` returns the expression
/// that a clause must fit, and its type, for the value at an index.
pub(crate) fn check<'a, Id>(
    text: &str,
    count: usize,
    subject: impl Fn(usize, char) -> (Id, &'a Type),
) -> Option<(Option<Id>, String)> {
    let mut culprit = None;
    let parsed = parse(text, count, |_, placeholder| {
        let Some((index, clause, _)) = placeholder else { return Ok(()) };
        let (id, ty) = subject(index, clause);
        let fits = match (clause, ty) {
            (_, ty) if ty.is_dyn_or_error() => true,
            ('s', ty) => is_printable(ty),
            ('d' | 'o', ty) => matches!(ty, Type::Int | Type::Uint),
            ('f' | 'e', ty) => matches!(ty, Type::Double | Type::String),
            ('b', ty) => matches!(ty, Type::Int | Type::Uint | Type::Bool),
            (_, ty) => matches!(ty, Type::Int | Type::Uint | Type::String | Type::Bytes),
        };
        if !fits {
            culprit = Some(id);
            return Err(wrong_type(clause, ty));
        }
        Ok(())
    });

    match parsed {
        Err(error) => Some((culprit, error.to_string())),
        Ok(used) if used == count => None,
        Ok(used) => Some((
            None,
            format!("too many arguments supplied to string.format (expected {used}, got {count})"),
        )),
    }
}

/// Whether `%s` accepts a value of this type.
pub(crate) fn is_printable(ty: &Type) -> bool {
    !matches!(ty, Type::Object(_) | Type::Abstract(..))
}

fn wrong_type(clause: char, ty: &Type) -> EvalError {
    let rule = match clause {
        's' => {
            "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations, and timestamps"
        }
        'd' => "decimal clause can only be used on integers",
        'f' => "fixed-point clause can only be used on doubles",
        'e' => "scientific clause can only be used on doubles",
        'b' => "only integers and bools can be formatted as binary",
        'o' => "octal clause can only be used on integers",
        _ => "only integers, byte buffers, and strings can be formatted as hex",
    };
    EvalError::new(format!("error during formatting: {rule}, was given {}", ty.name()))
}

/// Letter and precision of a placeholder, which is removed from `rest`.
fn placeholder(rest: &mut &str) -> Result<(char, usize), EvalError> {
    let failed = |reason: &str| Err(EvalError::new(format!("could not parse formatting clause: {reason}")));

    let mut precision = PRECISION;
    if let Some(after) = rest.strip_prefix('.') {
        let end = after.find(|c: char| !c.is_ascii_digit()).unwrap_or(after.len());
        if end == after.len() {
            return failed("error while parsing precision: could not find end of precision specifier");
        }
        precision = match after[..end].parse() {
            Ok(precision) if precision <= PRECISION_MAX => precision,
            _ => {
                let digits = &after[..end];
                let reason = if end == 0 { "invalid syntax" } else { "value out of range" };
                let context = "error while parsing precision: error while converting precision to integer";
                return failed(&format!("{context}: strconv.Atoi: parsing \"{digits}\": {reason}"));
            }
        };
        *rest = &after[end..];
    }

    let Some(clause) = rest.chars().next() else { return Err(EvalError::new("unexpected end of string")) };
    if !matches!(clause, 's' | 'd' | 'f' | 'e' | 'b' | 'x' | 'X' | 'o') {
        return failed(&format!("unrecognized formatting clause \"{clause}\""));
    }

    *rest = &rest[1..];
    Ok((clause, precision))
}

impl Formatter<'_, '_> {
    fn format<'a>(&self, arguments: &[Val<'a>]) -> Evaluated<'a> {
        let [Val::String(text), Val::List(values)] = arguments else { return Err(EvalError::NoOverload) };

        let mut result = String::with_capacity(text.len());
        parse(text, values.len(), |before, placeholder| {
            result += before;
            if let Some((index, clause, precision)) = placeholder {
                result += &self.format_clause(clause, precision, &values.get(index)?.unwrap_or(Val::Null))?;
            }
            check_length(result.len())
        })?;
        Ok(Val::string(result))
    }

    fn format_clause(&self, clause: char, precision: usize, value: &Val<'_>) -> Result<String, EvalError> {
        let is_later_version = !self.is_first_version;
        let text = match (clause, value) {
            ('s', _) | ('d', Val::Int(_) | Val::Uint(_)) => self.format_value(value, false)?,
            ('d', Val::Double(_)) if is_later_version => self.format_value(value, false)?,
            ('f' | 'e', Val::Double(number)) => self.format_float(clause, precision, *number),
            ('f' | 'e', Val::Int(number)) if is_later_version => {
                self.format_float(clause, precision, *number as f64)
            }
            ('f' | 'e', Val::Uint(number)) if is_later_version => {
                self.format_float(clause, precision, *number as f64)
            }
            ('f' | 'e', Val::String(text))
                if !is_later_version && matches!(text.as_str(), "NaN" | "Infinity" | "-Infinity") =>
            {
                self.format_float(clause, precision, text.parse().unwrap_or(f64::NAN))
            }
            ('b', Val::Bool(flag)) => u8::from(*flag).to_string(),
            ('b', Val::Int(number)) => signed(*number, |number| format!("{number:b}")),
            ('b', Val::Uint(number)) => format!("{number:b}"),
            ('o', Val::Int(number)) => signed(*number, |number| format!("{number:o}")),
            ('o', Val::Uint(number)) => format!("{number:o}"),
            ('x' | 'X', Val::Int(number)) => signed(*number, |number| format!("{number:x}")),
            ('x' | 'X', Val::Uint(number)) => format!("{number:x}"),
            ('x' | 'X', Val::String(text)) => hex(text.as_bytes()),
            ('x' | 'X', Val::Bytes(bytes)) => hex(bytes),
            _ => return Err(wrong_type(clause, &value.ty())),
        };

        Ok(if clause == 'X' { text.to_uppercase() } else { text })
    }

    /// The first version formats numbers for the locale `en_US`.
    fn format_float(&self, clause: char, precision: usize, number: f64) -> String {
        match (self.is_first_version, clause) {
            (true, 'f') if !number.is_finite() => non_finite_text(number).replace("Infinity", "∞"),
            (true, _) if !number.is_finite() => {
                format!("{:>precision$}", self.format_float('f', precision, number))
            }
            (false, _) if !number.is_finite() => non_finite_text(number).to_owned(),
            (true, 'f') => with_thousands(&format!("{number:.precision$}")),
            (false, 'f') => format!("{number:.precision$}"),
            // The first version uses the precision as the width.
            (true, _) => format!("{:>precision$}", with_superscript(&scientific(number, PRECISION))),
            (false, _) => scientific(number, precision),
        }
    }

    /// Text of a value. Each level of lists and maps writes those below it again.
    fn format_value(&self, value: &Val<'_>, is_nested: bool) -> Result<String, EvalError> {
        // In lists and maps, the first version writes values as CEL literals.
        let is_literal = is_nested && self.is_first_version;
        let text = match value {
            Val::String(text) if is_literal => go_quote(text),
            Val::Bytes(bytes) if is_literal => format!("b{}", go_quote(&String::from_utf8_lossy(bytes))),
            Val::Double(number) if is_literal && number.is_finite() => format!("{number:.PRECISION$}"),
            Val::Double(_) if is_literal => format!("\"{value}\""),
            Val::Duration(_) if is_literal => format!("duration(\"{value}\")"),
            Val::Timestamp(_) if is_literal => format!("timestamp(\"{value}\")"),
            Val::Double(_) if self.is_first_version => value.to_string(),
            Val::Double(number) if !number.is_finite() => non_finite_text(*number).to_owned(),
            Val::Double(number) => number.to_string(),
            Val::Bytes(bytes) if self.is_first_version && std::str::from_utf8(bytes).is_err() => {
                let message = "error during formatting: invalid UTF-8 in bytes, cannot convert to string";
                return Err(EvalError::new(message));
            }
            Val::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            Val::Duration(nanos) => duration_text(*nanos),
            Val::List(list) => {
                let items = list.iter().map(|item| self.format_value(&item?, true));
                format!("[{}]", items.collect::<Result<Vec<_>, _>>()?.join(", "))
            }
            Val::Map(map) => {
                let mut entries = Vec::with_capacity(map.len());
                for key in map.keys() {
                    let value = map.get(&key)?.unwrap_or(Val::Null);
                    entries.push((self.format_value(&key.into(), true)?, self.format_value(&value, true)?));
                }
                entries.sort();

                let colon = if self.is_first_version { ":" } else { ": " };
                let entries: Vec<String> =
                    entries.into_iter().map(|(key, value)| format!("{key}{colon}{value}")).collect();
                format!("{{{}}}", entries.join(", "))
            }
            Val::Optional(_) | Val::Extension(_) => return Err(wrong_type('s', &value.ty())),
            other => other.to_string(),
        };

        self.context.write(text.len() + 8)?;
        Ok(text)
    }
}

/// `-1,234.50` for `-1234.50`.
fn with_thousands(number: &str) -> String {
    let start = usize::from(number.starts_with('-'));
    let end = number.find('.').unwrap_or(number.len());
    let mut grouped = number.to_owned();

    // From the right, so that a comma does not move the positions that are still to come.
    for index in (start + 1..end).rev() {
        if (end - index).is_multiple_of(3) {
            grouped.insert(index, ',');
        }
    }
    grouped
}

/// `1.5×10⁻⁰³` for `1.5e-03`.
fn with_superscript(number: &str) -> String {
    let (digits, exponent) = number.split_once('e').unwrap_or((number, ""));
    let superscript = |c: char| {
        let index = "-0123456789".find(c)?;
        "⁻⁰¹²³⁴⁵⁶⁷⁸⁹".chars().nth(index)
    };
    let exponent: String = exponent.chars().filter_map(superscript).collect();
    format!("{digits}×10{exponent}")
}

fn signed(number: i64, format: fn(u64) -> String) -> String {
    let sign = if number < 0 { "-" } else { "" };
    format!("{sign}{}", format(number.unsigned_abs()))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn non_finite_text(number: f64) -> &'static str {
    if number.is_nan() {
        "NaN"
    } else if number > 0.0 {
        "Infinity"
    } else {
        "-Infinity"
    }
}

/// `1.052033e+03`
fn scientific(number: f64, precision: usize) -> String {
    let text = format!("{number:.precision$e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) = exponent.strip_prefix('-').map_or(('+', exponent), |exponent| ('-', exponent));
    format!("{digits}e{sign}{exponent:0>2}")
}
