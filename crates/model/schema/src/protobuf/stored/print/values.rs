//! Prints single values: scalars, and the types with a JSON format of their own.

use super::super::check::is_compact_set;
use super::super::plan::Kind;
use super::super::scalars::{put_int, put_prefix};
use super::super::scan::{Scanner, Span};
use super::Printer;
use crate::protobuf::decode::{Origin, Reader};
use crate::protobuf::special;
use crate::protobuf::wire::{BYTES, VARINT};
use crate::types::{IntType, Special, Struct};
use pintle_meta::base64;
use pintle_meta::time::Time;
use pintle_meta::value::{write_json, write_json_utf8};

/// Bytes of a string that are copied at once.
const TEXT_BLOCK: usize = 48;

impl Printer<'_> {
    /// Appends the value in the content of a field of `home`.
    #[inline(always)]
    pub(super) fn value(
        &mut self,
        home: &Struct,
        kind: &Kind,
        content: Span,
        free: &mut [Span],
        out: &mut Vec<u8>,
    ) -> Option<()> {
        match kind {
            Kind::String => self.string(content, out),
            Kind::Struct(ty) => self.structure(ty, content, free, out),
            Kind::Bool => self.boolean(content, out),
            Kind::Int(int) => self.integer(*int, content, out),
            Kind::Bytes => self.bytes(content, out),
            Kind::Special(special) => self.special(home, *special, content, out),
            Kind::Other => None,
        }
    }

    #[inline(always)]
    pub(super) fn string(&mut self, text: Span, out: &mut Vec<u8>) -> Option<()> {
        if !self.verbatim.is_known(text.start) {
            return self.examined_string(text, out);
        }

        out.push(b'"');
        put_prefix::<TEXT_BLOCK>(self.input.get(text.start..)?, text.len(), out);
        out.push(b'"');
        Some(())
    }

    #[inline(never)]
    fn examined_string(&mut self, text: Span, out: &mut Vec<u8>) -> Option<()> {
        let start = out.len();
        let written = write_json_utf8(text.bytes(self.input)?, out);

        // Each escape is longer than its character.
        if written.is_none() || out.len() - start != text.len() + "\"\"".len() {
            self.verbatim.mark_escaped(text.start);
        }
        written
    }

    fn boolean(&self, varint: Span, out: &mut Vec<u8>) -> Option<()> {
        if self.number(varint)? == 0 {
            out.extend_from_slice(b"false");
        } else {
            out.extend_from_slice(b"true");
        }
        Some(())
    }

    fn integer(&self, int: IntType, varint: Span, out: &mut Vec<u8>) -> Option<()> {
        let number = self.number(varint)?;
        // Go would truncate it, and perhaps omit the result.
        if !int.fits(number) {
            return None;
        }

        put_int(number, out);
        Some(())
    }

    #[inline(always)]
    fn number(&self, varint: Span) -> Option<i64> {
        Some(Scanner::new(self.input, varint)?.varint()?.cast_signed())
    }

    #[inline(never)]
    fn bytes(&self, content: Span, out: &mut Vec<u8>) -> Option<()> {
        out.push(b'"');
        out.extend_from_slice(base64::encode(content.bytes(self.input)?).as_bytes());
        out.push(b'"');
        Some(())
    }

    /// The usual forms are printed here, and all others decoded.
    #[inline(never)]
    fn special(&mut self, home: &Struct, ty: Special, message: Span, out: &mut Vec<u8>) -> Option<()> {
        let printed = match ty {
            Special::Time => self.time(message, out),
            Special::IntOrString => self.int_or_string(message, out),
            Special::Quantity => self.quantity(home, message, out),
            Special::FieldsV1 => self.field_set(message, out),
            _ => None,
        };
        printed.or_else(|| self.decoded(home, ty, message, out))
    }

    fn decoded(&self, home: &Struct, ty: Special, message: Span, out: &mut Vec<u8>) -> Option<()> {
        let reader = Reader::new(home, Origin::Storage);
        let value = special::decode(reader, ty, message.bytes(self.input)?).ok()?;
        write_json(&value, out);
        Some(())
    }

    fn time(&self, message: Span, out: &mut Vec<u8>) -> Option<()> {
        let mut scanner = Scanner::new(self.input, message)?;
        let seconds = self.number(scanner.expect(1, VARINT)?)?;
        let time = Time::from_unix(seconds);
        scanner.expect(2, VARINT)?;
        if !scanner.is_at_end() || time.is_zero() {
            return None;
        }

        let digits = time.digits()?;
        out.push(b'"');
        out.extend_from_slice(&digits);
        out.extend_from_slice(b"Z\"");
        Some(())
    }

    fn int_or_string(&mut self, message: Span, out: &mut Vec<u8>) -> Option<()> {
        let mut scanner = Scanner::new(self.input, message)?;
        let ty = self.number(scanner.expect(1, VARINT)?)?;
        let number = scanner.expect(2, VARINT)?;
        let text = scanner.expect(3, BYTES)?;
        if !scanner.is_at_end() {
            return None;
        }

        match ty {
            0 => self.integer(IntType::I32, number, out),
            1 => self.string(text, out),
            _ => None,
        }
    }

    fn quantity(&mut self, home: &Struct, message: Span, out: &mut Vec<u8>) -> Option<()> {
        let text = self.only_text(message)?;
        if self.verbatim.is_known(text.start) {
            return self.string(text, out);
        }

        let start = out.len();
        self.decoded(home, Special::Quantity, message, out)?;
        let unquoted = out.get(start + 1..out.len() - 1);
        if unquoted != text.bytes(self.input) {
            self.verbatim.mark_escaped(text.start);
        }
        Some(())
    }

    fn field_set(&mut self, message: Span, out: &mut Vec<u8>) -> Option<()> {
        let text = self.only_text(message)?;
        let json = text.bytes(self.input)?;
        if !self.verbatim.is_known(text.start) && !is_compact_set(json) {
            self.verbatim.mark_escaped(text.start);
            return None;
        }

        out.extend_from_slice(json);
        Some(())
    }

    /// Content of field 1, if the message has no other.
    fn only_text(&self, message: Span) -> Option<Span> {
        let mut scanner = Scanner::new(self.input, message)?;
        let text = scanner.expect(1, BYTES)?;
        if scanner.is_at_end() { Some(text) } else { None }
    }
}
