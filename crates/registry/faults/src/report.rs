//! What the rules have injected, as JSON and as text.

use crate::rules::{Fault, Request};
use serde::Serialize;
use std::fmt;

/// What a server has injected. It displays as a table.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The seed of the current rules.
    pub seed: u64,
    /// The replaced rules, and then the current ones.
    pub rules: Vec<RuleReport>,
    /// The last thousand faults, oldest first.
    pub injections: Vec<Injection>,
}

/// The counts of one rule.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct RuleReport {
    /// The rule, such as `conflict resources=pods count=2`.
    pub rule: String,
    /// The requests or events that it has selected.
    pub matched: u64,
    /// Those of them that got its fault.
    pub injected: u64,
    /// Whether other rules have been set since.
    pub replaced: bool,
}

/// One injected fault.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Injection {
    /// The time in RFC 3339.
    pub time: String,
    /// Its kind.
    pub fault: Fault,
    /// The request that got it.
    pub request: Request,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "Injected API faults (the current seed is {}):", self.seed)?;
        for Injection { time, fault, request } in &self.injections {
            writeln!(f, "{time}  {fault:15}  {request}")?;
        }

        writeln!(f, "\nMATCHED  INJECTED  RULE")?;
        for RuleReport { rule, matched, injected, replaced } in &self.rules {
            let unused = if *matched == 0 { " (never matched)" } else { "" };
            let replaced = if *replaced { " (replaced)" } else { "" };
            writeln!(f, "{matched:7}  {injected:8}  {rule}{unused}{replaced}")?;
        }
        Ok(())
    }
}
