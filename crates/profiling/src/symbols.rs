//! Function names of addresses, from the symbol table of this program's ELF file.
//!
//! `backtrace` prefers debug information, in which this program has only short names such as `poll`. It is left with
//! the shared libraries, and with other systems than 64-bit Linux.

use backtrace::SymbolName;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;

/// First bytes of a 64-bit, little-endian ELF file.
const ELF_MAGIC: &[u8] = b"\x7fELF\x02\x01";
const HEADER_BYTES: usize = 64;
const SECTION_BYTES: usize = 64;
const SYMBOL_BYTES: usize = 24;
const SHT_SYMTAB: usize = 2;
const STT_FUNC: u8 = 2;
/// Key of the program's entry point in the auxiliary vector.
const AT_ENTRY: usize = 9;
/// Longer names are cut.
const NAME_BYTES_MAX: usize = 2048;

/// Returns a name for each address. One that no symbol covers is named by its number.
pub(crate) fn function_names(addresses: BTreeSet<usize>) -> BTreeMap<usize, String> {
    let addresses = Vec::from_iter(addresses);
    // Without a readable symbol table, all names come from `backtrace`.
    let mut names = names_in_program(&addresses).unwrap_or_default();

    for address in addresses {
        names.entry(address).or_insert_with(|| name_in_library(address));
    }
    names
}

fn name_in_library(address: usize) -> String {
    let mut outermost = None;
    // `resolve` expects a return address.
    let after = std::ptr::without_provenance_mut(address.saturating_add(1));
    backtrace::resolve(after, |symbol| outermost = symbol.name().map(|name| format!("{name:#}")));
    outermost.unwrap_or_else(|| format!("{address:#x}"))
}

/// Names of those of the sorted addresses that are in a function of the program.
fn names_in_program(addresses: &[usize]) -> io::Result<BTreeMap<usize, String>> {
    let table = SymbolTable::read()?;
    let mut names = BTreeMap::new();

    for symbol in table.symbols.chunks_exact(SYMBOL_BYTES) {
        if symbol[4] & 0xf != STT_FUNC {
            continue;
        }
        let start = number::<8>(symbol, 8).wrapping_add(table.load_bias);
        let end = start.saturating_add(number::<8>(symbol, 16));
        let from_start = &addresses[addresses.partition_point(|address| *address < start)..];
        if from_start.first().is_none_or(|address| *address >= end) {
            continue;
        }

        let name = table.name(number::<4>(symbol, 0))?;
        for address in from_start.iter().take_while(|address| **address < end) {
            names.insert(*address, name.clone());
        }
    }
    Ok(names)
}

/// Section `.symtab` of the running program.
struct SymbolTable {
    file: File,
    /// Entries of the type `Elf64_Sym`.
    symbols: Vec<u8>,
    /// Offset of their names in the file.
    names_offset: usize,
    /// Distance from an address in the file to that in memory.
    load_bias: usize,
}

impl SymbolTable {
    fn read() -> io::Result<SymbolTable> {
        // This is the running program, even if an upgrade has replaced its file.
        let file = File::open("/proc/self/exe")?;
        let header = read_at(&file, 0, HEADER_BYTES)?;
        if !header.starts_with(ELF_MAGIC) {
            return Err(ErrorKind::Unsupported.into());
        }
        let entry_point = number::<8>(&header, 24);
        let sections_offset = number::<8>(&header, 40);
        let section_count = number::<2>(&header, 60);

        let sections = read_at(&file, sections_offset, section_count * SECTION_BYTES)?;
        let sections: Vec<&[u8]> = sections.chunks_exact(SECTION_BYTES).collect();
        let table = sections.iter().find(|section| number::<4>(section, 4) == SHT_SYMTAB);
        let table = table.ok_or(ErrorKind::NotFound)?;
        let names = sections.get(number::<4>(table, 40)).ok_or(ErrorKind::InvalidData)?;

        Ok(SymbolTable {
            symbols: read_at(&file, number::<8>(table, 24), number::<8>(table, 32))?,
            names_offset: number::<8>(names, 24),
            load_bias: loaded_entry_point()?.wrapping_sub(entry_point),
            file,
        })
    }

    /// Demangled name, without its hash.
    fn name(&self, offset: usize) -> io::Result<String> {
        let mut bytes = [0; NAME_BYTES_MAX];
        let length = self.file.read_at(&mut bytes, (self.names_offset + offset) as u64)?;
        let end = bytes.iter().position(|byte| *byte == 0).unwrap_or(length);
        Ok(format!("{:#}", SymbolName::new(&bytes[..end])))
    }
}

fn loaded_entry_point() -> io::Result<usize> {
    let vector = std::fs::read("/proc/self/auxv")?;
    let pair = vector.chunks_exact(16).find(|pair| number::<8>(pair, 0) == AT_ENTRY);
    Ok(number::<8>(pair.ok_or(ErrorKind::NotFound)?, 8))
}

fn read_at(file: &File, offset: usize, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, offset as u64)?;
    Ok(bytes)
}

/// Little-endian field of `N` bytes at an offset.
fn number<const N: usize>(record: &[u8], offset: usize) -> usize {
    let mut bytes = [0; 8];
    bytes[..N].copy_from_slice(&record[offset..offset + N]);
    u64::from_le_bytes(bytes) as usize
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn functions_have_their_full_names_and_other_addresses_their_number() {
        let function = (loaded_entry_point as *const ()).addr();
        let names = function_names([1, function, function + 1].into());

        assert_eq!(names[&function], "pintle_profiling::symbols::loaded_entry_point");
        assert_eq!(names[&(function + 1)], names[&function]);
        assert_eq!(names[&1], "0x1");
    }
}
