//! `shardSelector` of lists and watches (KEP-5866): ranges of the hash of an object's UID or namespace.
//!
//! It has the syntax of CEL, but is never evaluated: the ranges are read from its syntax tree.

use crate::ast::{Ast, Call, ExprId, ExprKind, Literal, operator};
use crate::parse::{ParseOptions, parse};
use fnv::FnvHasher;
use pintle_meta::field::go_quote;
use std::fmt;
use std::hash::Hasher;
use std::ops::Range;

/// Digits of a hash. Only [`HASHES_END`] has one more.
const DIGITS: usize = 16;
/// Exclusive end of the last range.
const HASHES_END: u128 = 1 << 64;

/// Selects the objects whose field has its hash in one of the ranges.
#[derive(Clone, Debug)]
pub struct ShardSelector {
    field: ShardField,
    ranges: Vec<Range<u128>>,
}

/// Field by which objects are divided into shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShardField {
    /// `metadata.uid`.
    Uid,
    /// `metadata.namespace`; empty for cluster-scoped objects.
    Namespace,
}

/// Reason why a selector is invalid, in the words of kube-apiserver.
#[derive(Debug, thiserror::Error)]
#[error("invalid shard selector: {0}")]
pub struct InvalidShardSelector(String);

type Parsed<T> = Result<T, InvalidShardSelector>;

fn invalid<T>(reason: impl Into<String>) -> Parsed<T> {
    Err(InvalidShardSelector(reason.into()))
}

impl ShardSelector {
    /// Parses calls of `shardRange(FIELD, 'START', 'END')` that are joined by `||`.
    ///
    /// Upstream: sharding.Parse
    ///
    /// # Errors
    /// For any other expression, an empty range, or ranges of different fields.
    pub fn parse(text: &str) -> Result<ShardSelector, InvalidShardSelector> {
        let text = text.trim();
        if text.is_empty() {
            return invalid("empty shard selector is not allowed; omit the parameter for unfiltered lists");
        }

        let ast = parse(text, &ParseOptions::default()).map_err(|error| {
            let first = error.issues().first().map_or("", |issue| issue.message.as_str());
            InvalidShardSelector(format!("CEL parse error: {first}"))
        })?;

        let mut calls = Vec::new();
        collect_ranges(&ast, ast.root, &mut calls)?;

        let field = calls.first().expect("an expression without a range is rejected").0;
        if let Some((other, _)) = calls.iter().find(|(other, _)| *other != field) {
            return invalid(format!(
                "all shard ranges must use the same field, got \"{}\" and \"{}\"",
                field.path(),
                other.path()
            ));
        }
        Ok(ShardSelector { field, ranges: calls.into_iter().map(|(_, range)| range).collect() })
    }

    /// The field whose value [`matches`](Self::matches) takes.
    pub fn field(&self) -> ShardField {
        self.field
    }

    /// Whether the 64-bit FNV-1a hash of `value` is in one of the ranges.
    ///
    /// Upstream: sharding.shardSelector.Matches
    pub fn matches(&self, value: &str) -> bool {
        let mut hasher = FnvHasher::default();
        hasher.write(value.as_bytes());

        let hash = u128::from(hasher.finish());
        self.ranges.iter().any(|range| range.contains(&hash))
    }
}

/// The canonical form, which lists have in their `shardInfo`.
impl fmt::Display for ShardSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, Range { start, end }) in self.ranges.iter().enumerate() {
            if index > 0 {
                f.write_str(" || ")?;
            }
            write!(f, "shardRange({}, '0x{start:016x}', '0x{end:016x}')", self.field.path())?;
        }
        Ok(())
    }
}

impl ShardField {
    fn path(self) -> &'static str {
        match self {
            ShardField::Uid => "object.metadata.uid",
            ShardField::Namespace => "object.metadata.namespace",
        }
    }
}

/// Upstream: sharding.walkExpr
fn collect_ranges(ast: &Ast, id: ExprId, ranges: &mut Vec<(ShardField, Range<u128>)>) -> Parsed<()> {
    let ExprKind::Call(call) = ast.kind(id) else {
        let kind = go_kind(ast.kind(id));
        return invalid(format!(
            "unexpected expression kind {kind}; expected shardRange() call or || operator"
        ));
    };

    match call.function.as_str() {
        operator::OR => call.arguments.iter().try_for_each(|operand| collect_ranges(ast, *operand, ranges)),
        "shardRange" => {
            ranges.push(shard_range(ast, call)?);
            Ok(())
        }
        other => {
            invalid(format!("unsupported function {}; only shardRange() and || are allowed", go_quote(other)))
        }
    }
}

/// Upstream: sharding.parseShardRangeCall
fn shard_range(ast: &Ast, call: &Call) -> Parsed<(ShardField, Range<u128>)> {
    let &[field, start, end] = call.arguments.as_slice() else {
        return invalid(format!("shardRange() requires exactly 3 arguments, got {}", call.arguments.len()));
    };

    let field = shard_field(ast, field)?;
    let start = bound(ast.kind(start), "hexStart")?;
    let end = bound(ast.kind(end), "hexEnd")?;
    if start >= end {
        return invalid(format!("shard range start 0x{start:016x} must be less than end 0x{end:016x}"));
    }
    Ok((field, start..end))
}

/// Upstream: sharding.extractFieldPath
fn shard_field(ast: &Ast, id: ExprId) -> Parsed<ShardField> {
    let Some(path) = ast.qualified_name(id) else {
        let mut innermost = ast.kind(id);
        while let ExprKind::Select { operand, test: false, .. } = innermost {
            innermost = ast.kind(*operand);
        }
        return invalid(format!(
            "shardRange() first argument: expected field path (e.g. object.metadata.uid), \
             got expression kind {}",
            go_kind(innermost)
        ));
    };

    match [ShardField::Uid, ShardField::Namespace].into_iter().find(|field| field.path() == path) {
        Some(field) => Ok(field),
        None => invalid(format!(
            "unsupported field path {}; supported: object.metadata.uid, object.metadata.namespace",
            go_quote(&path)
        )),
    }
}

/// Start or end of a range. `name` is that of the argument.
///
/// Upstream: sharding.extractHexLiteral
fn bound(argument: &ExprKind, name: &str) -> Parsed<u128> {
    let text = string_literal(argument, name)?;
    let quoted = go_quote(text);

    let Some(digits) = text.strip_prefix("0x") else {
        return invalid(format!("{name} must have '0x' prefix, got {quoted}"));
    };
    if digits.is_empty() {
        return invalid(format!("{name}: hex value is required after '0x'"));
    }
    if digits.len() > DIGITS + 1 {
        let length = digits.len();
        return invalid(format!("{name}: hex value too long ({length} chars, max 17): {}", go_quote(digits)));
    }
    if let Some(other) = digits.chars().find(|digit| !matches!(digit, '0'..='9' | 'a'..='f')) {
        let other = go_quote(&other.to_string());
        return invalid(format!("{name}: invalid hex character {other} in {quoted}"));
    }

    let value = u128::from_str_radix(digits, 16).expect("these are 1 to 17 hexadecimal digits");
    if digits.len() > DIGITS && value != HASHES_END {
        return invalid(format!(
            "{name}: 17-digit hex value must be '0x10000000000000000' (2^64), got {quoted}"
        ));
    }
    if digits.len() < DIGITS {
        return invalid(format!(
            "{name} must be a 0x-prefixed 16-digit hex value, got {quoted} (did you mean \"0x{value:016x}\"?)"
        ));
    }
    Ok(value)
}

fn string_literal<'a>(argument: &'a ExprKind, name: &str) -> Parsed<&'a str> {
    let ExprKind::Literal(literal) = argument else {
        let kind = go_kind(argument);
        return invalid(format!("{name} must be a string literal (e.g. '0xff'), got expression kind {kind}"));
    };

    let go_type = match literal {
        Literal::String(text) => return Ok(text.as_str()),
        Literal::Null => "structpb.NullValue",
        Literal::Bool(_) => "bool",
        Literal::Int(_) => "int64",
        Literal::Uint(_) => "uint64",
        Literal::Double(_) => "float64",
        Literal::Bytes(_) => "[]uint8",
    };
    invalid(format!("{name} must be a string literal, got {go_type}"))
}

/// Number by which errors name the kind of an expression.
///
/// Upstream: ast.ExprKind of cel-go
fn go_kind(kind: &ExprKind) -> u8 {
    match kind {
        ExprKind::Missing => 0,
        ExprKind::Call(_) => 1,
        ExprKind::Comprehension(_) => 2,
        ExprKind::Ident(_) => 3,
        ExprKind::List(_) => 4,
        ExprKind::Literal(_) => 5,
        ExprKind::Map(_) => 6,
        ExprKind::Select { .. } => 7,
        ExprKind::Object { .. } => 8,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_uid(start: u128, end: u128) -> String {
        format!("shardRange(object.metadata.uid, '0x{start:016x}', '0x{end:016x}')")
    }

    #[test]
    fn range_has_its_start_but_not_its_end() {
        // A test vector of FNV-1a.
        const HASH: u128 = 0x8594_4171_f739_67e8;
        let matches = |text: &str| ShardSelector::parse(text).unwrap().matches("foobar");

        assert!(matches(&of_uid(HASH, HASH + 1)));
        assert!(!matches(&format!("{} || {}", of_uid(0, HASH), of_uid(HASH + 1, HASHES_END))));
        assert!(matches(&format!("{} || {}", of_uid(0, 1), of_uid(1, HASHES_END))));
    }

    #[test]
    fn canonical_form_keeps_the_order_of_the_ranges() {
        let canonical = [of_uid(7, HASHES_END), of_uid(0, 2), of_uid(1, 3)].join(" || ");
        let text = format!(" ({}) ", canonical.replace(' ', "").replace('\'', "\""));
        assert_eq!(ShardSelector::parse(&text).unwrap().to_string(), canonical);
    }

    #[test]
    fn errors_are_those_of_kube_apiserver() {
        let valid = of_uid(0, 1);
        let with_start = |start: &str| valid.replace("'0x0000000000000000'", start);

        for (text, reason) in [
            (" ".to_owned(), "empty shard selector is not allowed"),
            ("shardRange(".to_owned(), "CEL parse error: Syntax error: "),
            ("true".to_owned(), "unexpected expression kind 5;"),
            (format!("{valid} && {valid}"), r#"unsupported function "_&&_";"#),
            ("shardRange(a)".to_owned(), "requires exactly 3 arguments, got 1"),
            (valid.replace("object", "f()"), "(e.g. object.metadata.uid), got expression kind 1"),
            (valid.replace("uid", "name"), r#"unsupported field path "object.metadata.name";"#),
            (format!("{valid} || {}", valid.replace("uid", "namespace")), "must use the same field"),
            (of_uid(1, 1), "start 0x0000000000000001 must be less than end 0x0000000000000001"),
            (of_uid(0, HASHES_END + 1), "hexEnd: 17-digit hex value must be"),
            (of_uid(0, HASHES_END << 4), "hexEnd: hex value too long (18 chars, max 17)"),
            (with_start("a"), "hexStart must be a string literal (e.g. '0xff'), got expression kind 3"),
            (with_start("0"), "hexStart must be a string literal, got int64"),
            (with_start("'0'"), r#"hexStart must have '0x' prefix, got "0""#),
            (with_start("'0x'"), "hexStart: hex value is required after '0x'"),
            (with_start("'0xA'"), r#"hexStart: invalid hex character "A" in "0xA""#),
            (with_start("'0xa'"), r#"got "0xa" (did you mean "0x000000000000000a"?)"#),
        ] {
            let error = ShardSelector::parse(&text).unwrap_err().to_string();
            assert!(error.contains(reason), "{text}: {error}");
        }
    }
}
