//! Function names of addresses, from the symbol table of this program's ELF file.
//!
//! `backtrace` prefers debug information, in which this program has only short names such as `poll`. It is left with
//! the shared libraries, and with other systems than Linux.

use backtrace::SymbolName;
use object::read::elf::NativeElfFile;
use object::{Object, ObjectSymbol, ReadCache, SymbolKind};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, ErrorKind};

/// Key of the program's entry point in the auxiliary vector.
const AT_ENTRY: usize = 9;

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
    // This is the running program, even if an upgrade has replaced its file. Only the parts in use are read.
    let file = ReadCache::new(File::open("/proc/self/exe")?);
    let program = NativeElfFile::parse(&file).map_err(io::Error::other)?;
    // Distance from an address in the file to that in memory.
    let load_bias = loaded_entry_point()?.wrapping_sub(program.entry() as usize);

    let mut names = BTreeMap::new();
    for symbol in program.symbols().filter(|symbol| symbol.kind() == SymbolKind::Text) {
        let start = (symbol.address() as usize).wrapping_add(load_bias);
        let end = start.saturating_add(symbol.size() as usize);
        let from_start = &addresses[addresses.partition_point(|address| *address < start)..];
        if from_start.first().is_none_or(|address| *address >= end) {
            continue;
        }

        // `ReadCache` reads no name of more than 4,096 bytes.
        let Ok(mangled) = symbol.name_bytes() else { continue };
        let name = format!("{:#}", SymbolName::new(mangled));
        for address in from_start.iter().take_while(|address| **address < end) {
            names.insert(*address, name.clone());
        }
    }
    Ok(names)
}

fn loaded_entry_point() -> io::Result<usize> {
    let vector = std::fs::read("/proc/self/auxv")?;
    let (words, _) = vector.as_chunks::<{ size_of::<usize>() }>();

    let pair = words.chunks_exact(2).find(|pair| usize::from_ne_bytes(pair[0]) == AT_ENTRY);
    let pair = pair.ok_or(ErrorKind::NotFound)?;
    Ok(usize::from_ne_bytes(pair[1]))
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
