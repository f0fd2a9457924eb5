//! Feature gates: one line per gate, with a word `VERSION:STAGE:on|off[:locked]` for each version that changed it.
//!
//! The server's own table says what each gate does here, so it is edited, and its names are compared with these.

use super::{DATA, input};
use crate::Outcome;
use crate::failure::Failure;
use crate::go::{Checkout, feature_gates};
use std::collections::BTreeMap;
use std::path::Path;

/// Name of the table in the data directory.
pub(super) const FILE: &str = "gates.facts";
/// Edited table of the gates that upstream has removed, in the data directory.
const REMOVED: &str = "removed/gates.facts";
/// The server's table, with lines `NAME: SUPPORT...;`.
pub(super) const TABLE: &str = "crates/model/catalog/src/feature_gates/table.rs";
/// Switches for all gates of a stage, which are in no list of gates.
const SWITCHES: [&str; 2] = ["AllAlpha", "AllBeta"];

/// Generates the table.
pub(super) fn make(checkout: &Checkout) -> Result<String, Failure> {
    let gates = feature_gates(checkout)?;
    Ok(gates.iter().map(|(name, gate)| format!("{name} {}\n", gate.history.join(" "))).collect())
}

/// Fails unless the server's table has the gates of upstream and the removed ones, and no others.
pub(super) fn check_table(repository: &Path) -> Outcome {
    let lines = input::lines(&repository.join(TABLE))?;
    let mut ours = BTreeMap::new();
    for line in &lines {
        if let Some((name, _)) = line.text.split_once(": ")
            && line.text.ends_with(';')
            && name.chars().all(char::is_alphanumeric)
            && !SWITCHES.contains(&name)
        {
            ours.insert(name, line);
        }
    }

    let mut problems = Vec::new();
    for file in [FILE, REMOVED] {
        for line in input::lines(&repository.join(DATA).join(file))? {
            let name = line.split().0;
            if ours.remove(name).is_none() {
                problems
                    .push(line.error(format!("add the gate {name} to {TABLE}, or delete its second line")));
            }
        }
    }

    for (name, line) in ours {
        problems.push(
            line.error(format!("upstream has no gate {name}; move its former line to {DATA}/{REMOVED}")),
        );
    }
    Failure::all(problems)
}
