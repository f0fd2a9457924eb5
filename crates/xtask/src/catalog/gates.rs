//! Feature gates: one line per gate, with a word `VERSION:STAGE:on|off[:locked]` for each version that changed it.
//!
//! The server's own table also says what each gate does here, so it is edited, and compared with this one.

use super::{DATA, input};
use crate::Outcome;
use crate::failure::Failure;
use crate::go::{Checkout, feature_gates};
use std::collections::BTreeMap;
use std::path::Path;

/// Name of the table in the data directory.
pub(super) const FILE: &str = "gates.facts";
/// The server's table, with lines `NAME: STAGE, ON|OFF, SUPPORT...`.
pub(super) const TABLE: &str = "crates/catalog/src/feature_gates/table.rs";
/// Switches for all gates of a stage, which are in no list of gates.
const SWITCHES: [&str; 2] = ["AllAlpha", "AllBeta"];

/// Generates the table.
pub(super) fn make(checkout: &Checkout) -> Result<String, Failure> {
    let gates = feature_gates(checkout)?;
    Ok(gates.iter().map(|(name, gate)| format!("{name} {}\n", gate.history.join(" "))).collect())
}

/// Fails unless the server's table has the same gates, with their newest stage, default and lock.
pub(super) fn check_table(repository: &Path) -> Outcome {
    let lines = input::lines(&repository.join(TABLE))?;
    let mut ours = BTreeMap::new();
    for line in &lines {
        let words: Vec<&str> =
            line.text.split([':', ',', ';', ' ']).filter(|word| !word.is_empty()).collect();
        if let [name, stage, default @ ("ON" | "OFF"), rest @ ..] = words.as_slice()
            && !SWITCHES.contains(name)
        {
            let stage = if *stage == "Stable" { "GA" } else { stage };
            let lock = if rest.first() == Some(&"Locked") { ":locked" } else { "" };
            ours.insert(*name, (format!("{stage}:{}{lock}", default.to_lowercase()), line));
        }
    }

    let mut problems = Vec::new();
    for line in input::lines(&repository.join(DATA).join(FILE))? {
        let (name, history) = line.split();
        let newest = history.rsplit(' ').next().unwrap_or_default();
        let state: Vec<&str> = newest.split(':').skip(1).filter(|word| !word.contains('=')).collect();
        let state = state.join(":");

        match ours.remove(name) {
            None => problems.push(line.error(format!("add the gate {name} to {TABLE}"))),
            Some((own, line)) if own != state => {
                problems.push(line.error(format!("{name} is {state} upstream")))
            }
            Some(_) => {}
        }
    }
    problems.extend(ours.iter().map(|(name, (_, line))| line.error(format!("upstream has no gate {name}"))));
    Failure::all(problems)
}
