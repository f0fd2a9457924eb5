//! A profile: stacks of function names, each with its values.
//!
//! The function names of addresses come from the symbol table of this program's ELF file.
//!
//! `backtrace` prefers debug information, in which this program has only short names such as `poll`. It is left with
//! the shared libraries, and with other systems than Linux.

use backtrace::SymbolName;
use object::read::elf::NativeElfFile;
use object::{Object, ObjectSymbol, ReadCache, SymbolKind};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::ErrorKind;
use std::time::{Duration, SystemTime};
use std::{fmt, io};

/// Key of the program's entry point in the auxiliary vector.
const AT_ENTRY: usize = 9;

/// Name and unit of a value, such as `cpu` in `nanoseconds`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ValueType {
    pub(crate) name: &'static str,
    pub(crate) unit: &'static str,
}

/// What a profile measures. Parca and Pyroscope identify a profile by these names, so they are Go's.
#[derive(Debug)]
pub(crate) struct ProfileType {
    /// Values of each stack. Tools show the last one by default.
    pub(crate) values: &'static [ValueType],
    /// Type of the distance between two samples.
    pub(crate) period: ValueType,
}

/// Number of samples or objects, and their time or size.
pub(crate) type Values = [i64; 2];

/// Sample whose functions are not known yet.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Sample {
    /// Address of the current instruction, followed by return addresses.
    pub(crate) addresses: Vec<usize>,
    pub(crate) values: Values,
}

/// Profile with function names.
#[derive(Debug)]
pub(crate) struct Profile {
    pub(crate) profile_type: &'static ProfileType,
    /// Distance between two samples.
    pub(crate) period: i64,
    pub(crate) started: SystemTime,
    /// Zero for a snapshot.
    pub(crate) duration: Duration,
    /// Names of all functions.
    pub(crate) functions: Vec<String>,
    /// Values by stack: indexes into `functions`, the innermost first.
    pub(crate) stacks: BTreeMap<Vec<usize>, Values>,
}

impl Profile {
    /// Profile without samples, which starts now.
    #[expect(
        clippy::disallowed_methods,
        reason = "a profile is about the real process, never a simulated one"
    )]
    pub(crate) fn new(profile_type: &'static ProfileType, period: i64) -> Profile {
        Profile {
            profile_type,
            period,
            started: SystemTime::now(),
            duration: Duration::ZERO,
            functions: Vec::new(),
            stacks: BTreeMap::new(),
        }
    }

    /// Adds all samples, without their innermost functions for which `is_skipped` holds. Reads the program's file.
    pub(crate) fn with_samples(mut self, samples: &[Sample], is_skipped: fn(&str) -> bool) -> Profile {
        let names = function_names(samples.iter().flat_map(Sample::instructions).collect());
        let mut indexes = BTreeMap::new();

        for sample in samples {
            let functions = sample.instructions().map(|address| names[&address].as_str());
            let mut stack = Vec::new();
            for name in functions.skip_while(|name| is_skipped(name)) {
                let index = indexes.entry(name).or_insert_with(|| {
                    self.functions.push(name.to_owned());
                    self.functions.len() - 1
                });
                stack.push(*index);
            }

            let [count, total] = self.stacks.entry(stack).or_default();
            *count += sample.values[0];
            *total += sample.values[1];
        }

        // In a difference of two profiles, most stacks cancel out.
        self.stacks.retain(|_, values| *values != [0, 0]);
        self
    }
}

impl Sample {
    /// An address in each function of the stack. A return address may be the first one after its function.
    fn instructions(&self) -> impl Iterator<Item = usize> {
        let current = self.addresses.iter().take(1).copied();
        current.chain(self.addresses.iter().skip(1).map(|address| address.saturating_sub(1)))
    }
}

/// Text for people: the totals, then the stacks, the largest first.
impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, value_type) in self.profile_type.values.iter().enumerate() {
            let total: i64 = self.stacks.values().map(|values| values[at]).sum();
            writeln!(f, "{}: {total}", value_type.name)?;
        }

        let mut stacks: Vec<_> = self.stacks.iter().collect();
        stacks.sort_by_key(|(_, [_, total])| -total);
        for (stack, [count, total]) in stacks {
            writeln!(f, "\n{count}: {total}")?;
            for function in stack {
                writeln!(f, "#\t{}", self.functions[*function])?;
            }
        }
        Ok(())
    }
}

/// Returns a name for each address. One that no symbol covers is named by its number.
fn function_names(addresses: BTreeSet<usize>) -> BTreeMap<usize, String> {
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

        assert_eq!(names[&function], "pintle_profiling::profile::loaded_entry_point");
        assert_eq!(names[&(function + 1)], names[&function]);
        assert_eq!(names[&1], "0x1");
    }
}
