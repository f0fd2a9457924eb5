//! Dynamic table of a connection (RFC 7541, sections 2.3 and 4).

use crate::hpack::NAMES;
use crate::{Field, Indexing, Malformed, Name};
use std::collections::VecDeque;

/// Maximum size of the table, in bytes as HPACK counts them: the default of HTTP/2.
const TABLE_MAX: usize = 4096;
/// Overhead of an entry, in bytes.
const ENTRY_COST: usize = 32;

/// The fields that a client has indexed.
#[derive(Debug)]
pub struct Table {
    /// Newest first.
    entries: VecDeque<Entry>,
    size: usize,
    limit: usize,
}

#[derive(Debug)]
struct Entry {
    /// The field, encoded without the table.
    encoded: Vec<u8>,
    name_length: usize,
    size: usize,
}

impl Default for Table {
    fn default() -> Table {
        Table { entries: VecDeque::new(), size: 0, limit: TABLE_MAX }
    }
}

impl Table {
    /// Returns the same field in a form that neither uses nor changes the table; `None` for a size update.
    ///
    /// # Errors
    /// For an index without an entry.
    pub fn resolve<'a>(&'a self, field: Field<'a>) -> Result<Option<Field<'a>>, Malformed> {
        Ok(Some(match field {
            Field::TableSize(_) => return Ok(None),
            Field::Indexed(1..=61) => field,
            Field::Indexed(index) => Field::read(&mut self.entry(index)?.encoded.as_slice())?.0,
            Field::Literal(Name::Indexed(index), value, _) => match self.resolve(Field::Indexed(index))? {
                Some(Field::Literal(name, ..)) => Field::Literal(name, value, Indexing::Without),
                _ => Field::Literal(Name::Indexed(index), value, Indexing::Without),
            },
            Field::Literal(name, value, _) => Field::Literal(name, value, Indexing::Without),
        }))
    }

    /// Changes the table as `field` demands.
    ///
    /// # Errors
    /// For an invalid size, index or Huffman code.
    pub fn update(&mut self, field: Field<'_>) -> Result<(), Malformed> {
        match field {
            Field::TableSize(limit @ ..=TABLE_MAX) => self.limit = limit,
            Field::TableSize(_) => return Err(Malformed),
            Field::Literal(name, value, Indexing::Incremental) => {
                let name_length = match name {
                    Name::Indexed(index @ 1..=61) => NAMES[index - 1].len(),
                    Name::Indexed(index) => self.entry(index)?.name_length,
                    Name::Text(text) => text.decode()?.len(),
                };
                let size = ENTRY_COST + name_length + value.decode()?.len();
                let mut encoded = Vec::new();
                self.resolve(field)?.ok_or(Malformed)?.write(&mut encoded);
                self.entries.push_front(Entry { encoded, name_length, size });
                self.size += size;
            }
            _ => {}
        }

        while self.size > self.limit
            && let Some(oldest) = self.entries.pop_back()
        {
            self.size -= oldest.size;
        }
        Ok(())
    }

    fn entry(&self, index: usize) -> Result<&Entry, Malformed> {
        index.checked_sub(NAMES.len() + 1).and_then(|at| self.entries.get(at)).ok_or(Malformed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Text;

    /// Decodes a header block into `name=value`. Values of the static table are left out.
    fn read(table: &mut Table, mut block: &[u8]) -> Vec<String> {
        let text = |text: Text<'_>| String::from_utf8(text.decode().unwrap().into_owned()).unwrap();
        let mut read = Vec::new();
        while !block.is_empty() {
            let (field, _) = Field::read(&mut block).unwrap();
            read.push(match table.resolve(field).unwrap().unwrap() {
                Field::Indexed(index) => NAMES[index - 1].to_owned(),
                Field::Literal(Name::Indexed(index), value, _) => {
                    format!("{}={}", NAMES[index - 1], text(value))
                }
                Field::Literal(Name::Text(name), value, _) => format!("{}={}", text(name), text(value)),
                other => panic!("{other:?}"),
            });
            table.update(field).unwrap();
        }
        read
    }

    /// Requests of RFC 7541, appendix C.3. The second and third refer to table entries of the first.
    #[test]
    fn indexed_fields_are_decoded_with_the_dynamic_table() {
        let mut table = Table::default();
        let line = ":method :scheme :path :authority=www.example.com";
        assert_eq!(read(&mut table, b"\x82\x86\x84\x41\x0fwww.example.com").join(" "), line);
        let second = b"\x82\x86\x84\xbe\x58\x08no-cache";
        assert_eq!(read(&mut table, second).join(" "), format!("{line} cache-control=no-cache"));
        let third = b"\x82\x87\x85\xbf\x40\x0acustom-key\x0ccustom-value";
        assert_eq!(read(&mut table, third).join(" "), format!("{line} custom-key=custom-value"));
        assert_eq!(table.size, 164, "table size in the RFC");
        assert_eq!(read(&mut table, b"\x7e\x01a\xbe"), ["custom-key=a"; 2], "name from the table");
    }

    #[test]
    fn old_entries_are_evicted_and_large_fields_clear_the_table() {
        let mut table = Table::default();
        for (length, entries) in [(2000, 1), (1900, 2), (100, 2), (5000, 0)] {
            let value = vec![b'v'; length];
            let name = Name::Text(Text::plain(b"a"));
            table.update(Field::Literal(name, Text::plain(&value), Indexing::Incremental)).unwrap();
            assert_eq!(table.entries.len(), entries, "after {length}");
        }
        assert_eq!(table.size, 0);
        assert_eq!(table.resolve(Field::Indexed(62)), Err(Malformed), "the table is empty");
    }

    #[test]
    fn encoded_fields_do_not_use_the_dynamic_table() {
        let mut table = Table::default();
        let mut out = Vec::new();
        let value = "v".repeat(70_000);
        Field::Indexed(2).write(&mut out);
        Field::Literal(Name::Indexed(58), Text::plain(b"kubectl"), Indexing::Without).write(&mut out);
        Field::new("x-long", value.as_bytes()).write(&mut out);
        assert_eq!(read(&mut table, &out), [":method", "user-agent=kubectl", &format!("x-long={value}")]);
        assert_eq!(table.size, 0);
        assert_eq!(Field::read(&mut &out[11..100]), Err(Malformed), "incomplete");
    }
}
