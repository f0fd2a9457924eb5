//! Prints a message as JSON: the same bytes as decoding and printing it.
//!
//! Fields are stored in the order of their numbers, and printed in that of Go's struct. So each message is read
//! into slots, one for each member, and those that were filled are printed.

mod values;

use super::plan::{Kind, Member, Members, NAME_BLOCK, Plan, Role, Rules, Shape};
use super::scalars::{Decimal, put_prefix};
use super::scan::{Scanner, Span};
use crate::protobuf::wire::{BYTES, VARINT};
use crate::types::Struct;

/// Slots for the members of a struct and of all around it. They also limit the nesting.
const SLOTS: usize = 256;

/// Appends the JSON of a message of type `ty`. `None`, with partial output, if it has to be decoded.
pub fn print(ty: &Struct, message: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let mut printer = Printer { input: message, verbatim: Verbatim::new(message.len(), EscapedRegions::ALL) };
    printer.structure(ty, Span::of(message), &mut [Span::default(); SLOTS], out)
}

/// Appends the members of a stored object, each after a comma, with `revision` as its resourceVersion.
/// `escaped` is [`EscapedRegions::ALL`], or the result of an earlier call for the same message.
pub(crate) fn print_object_members(
    ty: &Struct,
    message: &[u8],
    revision: u64,
    escaped: EscapedRegions,
    out: &mut Vec<u8>,
) -> Option<EscapedRegions> {
    let mut printer = Printer { input: message, verbatim: Verbatim::new(message.len(), escaped) };
    let mut slots = [Span::default(); SLOTS];
    let (object, free) = printer.read(ty, Span::of(message), &mut slots)?;

    let index = object.metadata_index()?;
    printer.members(&object, before(index), free, out)?;
    printer.metadata(&object, revision, free, out)?;
    printer.members(&object, after(index), free, out)?;
    Some(printer.verbatim.found())
}

/// [`print_object_members`] for the member `metadata` alone.
pub(crate) fn print_metadata_member(
    ty: &Struct,
    message: &[u8],
    revision: u64,
    escaped: EscapedRegions,
    out: &mut Vec<u8>,
) -> Option<()> {
    let mut printer = Printer { input: message, verbatim: Verbatim::new(message.len(), escaped) };
    let mut slots = [Span::default(); SLOTS];
    let (object, free) = printer.read(ty, Span::of(message), &mut slots)?;
    printer.metadata(&object, revision, free, out)
}

struct Printer<'a> {
    input: &'a [u8],
    verbatim: Verbatim,
}

/// A message, read into slots.
struct ReadStruct<'a> {
    ty: &'a Struct,
    plan: &'a Plan,
    /// For each member that is `filled`: the content of its field, or all fields of a list or map.
    slots: &'a [Span],
    filled: Members,
}

impl ReadStruct<'_> {
    /// Index of the member `metadata`, if the message has it.
    fn metadata_index(&self) -> Option<usize> {
        self.plan.metadata.filter(|index| self.filled & 1 << index != 0)
    }
}

/// Members of one struct.
#[derive(Clone, Copy, Default)]
struct Found {
    seen: Members,
    /// Those that are not omitted.
    filled: Members,
}

impl Printer<'_> {
    fn structure(&mut self, ty: &Struct, message: Span, slots: &mut [Span], out: &mut Vec<u8>) -> Option<()> {
        let (read, free) = self.read(ty, message, slots)?;
        let start = out.len();
        self.write_members(&read, Members::MAX, free, out)?;
        enclose(start, *b"{}", out);
        Some(())
    }

    /// Appends the member `metadata` of an object, after a comma.
    fn metadata(
        &mut self,
        object: &ReadStruct<'_>,
        revision: u64,
        slots: &mut [Span],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        let position = object.metadata_index()?;
        let member = &object.plan.members[position];
        let Kind::Struct(ty) = &member.kind else { return None };
        put_name(member, out);

        let (read, free) = self.read(ty, object.slots[position], slots)?;
        let index = read.plan.resource_version?;
        let start = out.len();

        self.members(&read, before(index), free, out)?;
        put_name(&read.plan.members[index], out);
        out.push(b'"');
        out.extend_from_slice(Decimal::new(revision).as_bytes());
        out.push(b'"');
        self.members(&read, after(index), free, out)?;

        enclose(start, *b"{}", out);
        Some(())
    }

    /// Reads a message into the first slots, and returns the others too.
    #[inline(always)]
    fn read<'s>(
        &self,
        ty: &'s Struct,
        message: Span,
        slots: &'s mut [Span],
    ) -> Option<(ReadStruct<'s>, &'s mut [Span])> {
        let plan = ty.plan()?;
        let (slots, free) = slots.split_at_mut_checked(plan.members.len())?;
        let found = fill_slots(self.input, &plan.rules, message, slots, Found::default())?;
        Some((ReadStruct { ty, plan, slots, filled: found.filled }, free))
    }

    /// [`write_members`](Self::write_members) for callers that run once for each object.
    #[inline(never)]
    fn members(
        &mut self,
        read: &ReadStruct<'_>,
        wanted: Members,
        free: &mut [Span],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        self.write_members(read, wanted, free, out)
    }

    /// Appends the `wanted` members that Go prints, each after a comma.
    #[inline(always)]
    fn write_members(
        &mut self,
        read: &ReadStruct<'_>,
        wanted: Members,
        free: &mut [Span],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        let mut remaining = (read.filled | read.plan.always_printed) & wanted;
        while remaining != 0 {
            let index = remaining.trailing_zeros() as usize;
            remaining &= remaining - 1;

            let member = &read.plan.members[index];
            let start = out.len();
            put_name(member, out);
            if read.filled & 1 << index == 0 {
                out.extend_from_slice(&member.texts.unset);
                continue;
            }

            let slot = read.slots[index];
            match member.shape {
                Shape::Single => self.value(read.ty, &member.kind, slot, free, out)?,
                Shape::List => self.list(read.ty, &member.kind, slot, free, out)?,
                Shape::Map => self.map(read.ty, &member.kind, slot, free, out)?,
            }

            if member.omits_zero && out[start + member.name_len..] == *member.texts.zero {
                out.truncate(start);
            }
        }
        Some(())
    }

    #[inline(never)]
    fn list(
        &mut self,
        home: &Struct,
        kind: &Kind,
        fields: Span,
        free: &mut [Span],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        let start = out.len();
        let mut scanner = Scanner::new(self.input, fields)?;
        while !scanner.is_at_end() {
            let (_, item) = scanner.tagged()?;
            out.push(b',');
            self.value(home, kind, item, free, out)?;
        }
        enclose(start, *b"[]", out);
        Some(())
    }

    #[inline(never)]
    fn map(
        &mut self,
        home: &Struct,
        kind: &Kind,
        fields: Span,
        free: &mut [Span],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        let wire = if matches!(kind, Kind::Bool | Kind::Int(_)) { VARINT } else { BYTES };
        let start = out.len();
        let mut last_key = None;

        let mut scanner = Scanner::new(self.input, fields)?;
        while !scanner.is_at_end() {
            let (_, entry) = scanner.tagged()?;
            let mut entry = Scanner::new(self.input, entry)?;
            let key = entry.expect(1, BYTES)?;
            let value = entry.expect(2, wire)?;

            // JSON has the keys sorted and unique. Any other map has to be decoded.
            let key_text = key.bytes(self.input);
            if !entry.is_at_end() || last_key >= key_text {
                return None;
            }
            last_key = key_text;

            out.push(b',');
            self.string(key, out)?;
            out.push(b':');
            self.value(home, kind, value, free, out)?;
        }
        enclose(start, *b"{}", out);
        Some(())
    }
}

/// Puts the fields of a message into the slots of their members. `found` is what earlier fields have put there.
#[inline(always)]
fn fill_slots(
    input: &[u8],
    rules: &Rules,
    message: Span,
    slots: &mut [Span],
    mut found: Found,
) -> Option<Found> {
    let mut scanner = Scanner::new(input, message)?;
    while !scanner.is_at_end() {
        let start = scanner.position();
        let (rule, field) = scanner.field(rules)?;
        let index = usize::from(rule.index);
        let bit = 1 << index;

        if matches!(rule.role, Role::Single | Role::OmitEmpty) {
            if found.seen & bit != 0 {
                return None;
            }
            found.seen |= bit;
            if !field.is_zero || rule.role == Role::Single {
                found.filled |= bit;
                slots[index] = field.content;
            }
        } else if rule.role == Role::Repeated {
            // One span covers all items, so they have to be adjacent.
            let slot = &mut slots[index];
            if found.filled & bit == 0 {
                found.filled |= bit;
                slot.start = start;
            } else if slot.end != start {
                return None;
            }
            slot.end = field.content.end;
        } else if rule.role == Role::Inline {
            found = fill_embedded(input, &rules.inlines[index], field.content, slots, found)?;
        }
    }
    Some(found)
}

/// The recursion of [`fill_slots`], which cannot be inlined.
#[inline(never)]
fn fill_embedded(
    input: &[u8],
    rules: &Rules,
    message: Span,
    slots: &mut [Span],
    found: Found,
) -> Option<Found> {
    fill_slots(input, rules, message, slots, found)
}

#[inline(always)]
fn put_name(member: &Member, out: &mut Vec<u8>) {
    if member.name_len <= NAME_BLOCK {
        put_prefix::<NAME_BLOCK>(&member.name_block, member.name_len, out);
    } else {
        out.extend_from_slice(&member.texts.name);
    }
}

/// Puts brackets around what was appended from `start` on. The first one replaces the leading comma.
#[inline(always)]
fn enclose(start: usize, [open, close]: [u8; 2], out: &mut Vec<u8>) {
    match out.get_mut(start) {
        Some(comma) => *comma = open,
        None => out.push(open),
    }
    out.push(close);
}

/// The members before the one at `index`.
fn before(index: usize) -> Members {
    (1 << index) - 1
}

/// The members after the one at `index`.
fn after(index: usize) -> Members {
    Members::MAX << index << 1
}

/// Number of regions into which a message is divided.
const REGIONS: u32 = u32::BITS;

/// Regions of a message, one bit each, in which a text may begin that is not the same in JSON: a string with
/// escapes, or a quantity or field set that is not canonical.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EscapedRegions(pub(crate) u32);

impl EscapedRegions {
    /// For a message that has not been printed yet.
    pub(crate) const ALL: EscapedRegions = EscapedRegions(u32::MAX);
}

/// What is known of the texts of one message before it is printed, and what is found meanwhile. Which texts are the
/// same in JSON is remembered, so that they are examined only once.
struct Verbatim {
    /// A position shifted by this is its region.
    shift: u32,
    suspected: u32,
    found: u32,
}

impl Verbatim {
    fn new(message_len: usize, suspected: EscapedRegions) -> Verbatim {
        let position_bits = usize::BITS - message_len.leading_zeros();
        Verbatim { shift: position_bits.saturating_sub(REGIONS.ilog2()), suspected: suspected.0, found: 0 }
    }

    /// Whether the text at this position can be copied without being examined.
    #[inline(always)]
    fn is_known(&self, position: usize) -> bool {
        let region = position >> self.shift;
        (self.suspected >> region) & 1 == 0
    }

    /// Notes that the text at this position is not the same in JSON.
    fn mark_escaped(&mut self, position: usize) {
        self.found |= 1 << (position >> self.shift);
    }

    fn found(&self) -> EscapedRegions {
        EscapedRegions(self.found)
    }
}
