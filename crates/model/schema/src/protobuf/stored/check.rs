//! Checks in one pass that a message has all defaults of its type, and whether it has unknown fields.

use super::plan::{ContentCheck, Kind, Members, Plan, Role, Rules};
use super::scan::{Scanner, Span};
use crate::protobuf::wire::{BYTES, NESTING_MAX};
use crate::types::Struct;

/// A message that has all defaults of its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Completeness {
    /// Whether it has fields that its type lacks, at any depth.
    pub(crate) has_unknown_fields: bool,
}

/// Whether the message has all defaults. False if that cannot be decided quickly.
pub fn is_complete(ty: &Struct, message: &[u8]) -> bool {
    check(ty, message).is_some()
}

/// `None` if the message lacks a default, is invalid, or has to be decoded to tell.
pub(crate) fn check(ty: &Struct, message: &[u8]) -> Option<Completeness> {
    let mut checker = Checker { input: message, has_unknown_fields: false };
    checker.structure(ty, Span::of(message), NESTING_MAX)?;
    Some(Completeness { has_unknown_fields: checker.has_unknown_fields })
}

struct Checker<'a> {
    input: &'a [u8],
    has_unknown_fields: bool,
}

/// Members of one struct.
#[derive(Default)]
struct Found {
    seen: Members,
    /// Those that need no default.
    set: Members,
}

impl Checker<'_> {
    fn structure(&mut self, ty: &Struct, message: Span, nesting: usize) -> Option<()> {
        let plan = ty.plan()?;
        let mut found = Found::default();
        self.fields(plan, &plan.rules, message, nesting.checked_sub(1)?, &mut found)?;

        let lacking_defaults = plan.defaulted & !found.set;
        if lacking_defaults == 0 { Some(()) } else { None }
    }

    fn fields(
        &mut self,
        plan: &Plan,
        rules: &Rules,
        message: Span,
        nesting: usize,
        found: &mut Found,
    ) -> Option<()> {
        let mut scanner = Scanner::new(self.input, message)?;
        while !scanner.is_at_end() {
            let (rule, field) = scanner.field(rules)?;
            let index = usize::from(rule.index);
            match rule.role {
                Role::Unknown => {
                    self.has_unknown_fields = true;
                    continue;
                }
                Role::Inline => {
                    self.fields(plan, &rules.inlines[index], field.content, nesting, found)?;
                    continue;
                }
                Role::Single | Role::OmitEmpty if found.seen & 1 << index != 0 => return None,
                Role::Single | Role::OmitEmpty | Role::Repeated => found.seen |= 1 << index,
            }

            if !field.is_zero || (rule.role != Role::OmitEmpty && plan.members[index].is_pointer) {
                found.set |= 1 << index;
            }

            match rule.content_check {
                ContentCheck::Nothing => {}
                ContentCheck::Struct => {
                    let Kind::Struct(ty) = &plan.members[index].kind else { return None };
                    self.structure(ty, field.content, nesting)?;
                }
                ContentCheck::Thousandths => self.thousandths(field.content)?,
                ContentCheck::Undecided => return None,
            }
        }
        Some(())
    }

    /// `None` if the quantity in a map entry can be finer than a thousandth.
    fn thousandths(&self, entry: Span) -> Option<()> {
        let mut entry = Scanner::new(self.input, entry)?;
        entry.expect(1, BYTES)?;
        let mut quantity = Scanner::new(self.input, entry.expect(2, BYTES)?)?;
        let text = quantity.expect(1, BYTES)?.bytes(self.input)?;

        // Canonical quantities finer than a thousandth have the suffix `n` or `u`, or a negative exponent.
        let may_be_finer = matches!(text.last(), Some(b'n' | b'u')) || text.contains(&b'-');
        if may_be_finer || !entry.is_at_end() || !quantity.is_at_end() { None } else { Some(()) }
    }
}

/// Whether this is the canonical JSON of a field set: objects without white space, and names that escape only quotes
/// and backslashes. The stored JSON of such a `fieldsV1` is what decoding and printing would make of it.
pub(super) fn is_compact_set(json: &[u8]) -> bool {
    let mut rest = json;
    let mut depth = 0;
    loop {
        let Some(members) = rest.strip_prefix(b"{") else { return false };
        rest = members;
        depth += 1;

        // An empty object ends at once, and objects around it may end with it.
        let ended = rest.iter().take_while(|byte| **byte == b'}').count();
        rest = &rest[ended..];
        if ended >= depth {
            return ended == depth && rest.is_empty();
        }
        if ended > 0 {
            let Some(next_member) = rest.strip_prefix(b",") else { return false };
            rest = next_member;
            depth -= ended;
        }

        let Some(value) = skip_name(rest) else { return false };
        rest = value;
    }
}

/// Rest of a member after its quoted name and the colon.
fn skip_name(member: &[u8]) -> Option<&[u8]> {
    let mut rest = member.strip_prefix(b"\"")?;
    loop {
        let special = rest.iter().position(|byte| !PLAIN[usize::from(*byte)])?;
        rest = match &rest[special..] {
            [b'"', b':', value @ ..] => return Some(value),
            [b'\\', b'"' | b'\\', after @ ..] => after,
            _ => return None,
        };
    }
}

/// Characters that names contain without an escape.
const PLAIN: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0x20;
    while byte < 0x80 {
        table[byte] = !matches!(byte as u8, b'"' | b'\\' | b'<' | b'>' | b'&');
        byte += 1;
    }
    table
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_canonical_field_sets() {
        for set in [r#"{}"#, r#"{"f:a":{}}"#, r#"{"f:a":{".":{},"k:{\"a\\b\":1}":{}},"f:b":{}}"#] {
            assert!(is_compact_set(set.as_bytes()), "{set}");
        }

        for other in [
            "",
            "{",
            "}",
            "{}}",
            "{} ",
            "{ }",
            "[]",
            "1",
            r#"{"a"}"#,
            r#"{"a":1}"#,
            r#"{"a":{},}"#,
            r#"{,"a":{}}"#,
            r#"{"a":{}"b":{}}"#,
            r#"{"a":{}"#,
            r#"{"a<":{}}"#,
            r#"{"\u0061":{}}"#,
            "{\"\u{e9}\":{}}",
            r#"{"a":{}}{}"#,
        ] {
            assert!(!is_compact_set(other.as_bytes()), "{other}");
        }
    }
}
