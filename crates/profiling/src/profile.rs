//! A profile: stacks of function names, each with its values.

use crate::symbols;
use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, SystemTime};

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
        let names = symbols::function_names(samples.iter().flat_map(Sample::instructions).collect());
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
