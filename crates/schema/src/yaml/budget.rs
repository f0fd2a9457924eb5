//! Limits for aliases, because a few lines can expand to millions of nodes: the ratio of nodes that are read through
//! aliases, as in go-yaml, and the text that they repeat.

use super::YamlError;
use super::tree::NodeId;
use std::collections::HashSet;

/// Bytes of text that aliases can repeat.
const REPEATED_MAX: usize = 16 << 20;

/// Counts of nodes that were read.
#[derive(Debug, Default)]
pub(super) struct Budget {
    /// The alias nodes being read.
    aliases: HashSet<NodeId>,
    /// All nodes read, and those of them that were read through an alias.
    reads: usize,
    alias_reads: usize,
    /// Bytes of text read through aliases.
    repeated: usize,
}

impl Budget {
    /// Counts a node.
    pub(super) fn count_node(&mut self) -> Result<(), YamlError> {
        self.reads += 1;
        if self.aliases.is_empty() {
            return Ok(());
        }

        self.alias_reads += 1;
        let ratio = self.alias_reads as f64 / self.reads as f64;
        if self.alias_reads > 100 && self.reads > 1_000 && ratio > allowed_alias_ratio(self.reads) {
            return Err(excessive_aliasing());
        }
        Ok(())
    }

    /// Counts the text of a scalar.
    pub(super) fn count_text(&mut self, bytes: usize) -> Result<(), YamlError> {
        if !self.aliases.is_empty() {
            self.repeated += bytes;
        }
        if self.repeated > REPEATED_MAX { Err(excessive_aliasing()) } else { Ok(()) }
    }

    /// Starts to read nodes through the alias `id`. False if that alias is already being read.
    pub(super) fn open_alias(&mut self, id: NodeId) -> bool {
        self.aliases.insert(id)
    }

    /// Ends the reading of nodes through the alias `id`.
    pub(super) fn close_alias(&mut self, id: NodeId) {
        self.aliases.remove(&id);
    }
}

/// Maximum share of `reads` that come from aliases: 99 % of a small document, 10 % of a huge one.
fn allowed_alias_ratio(reads: usize) -> f64 {
    const LOW: f64 = 400_000.0;
    const HIGH: f64 = 4_000_000.0;
    let over = (reads as f64 - LOW) / (HIGH - LOW);
    0.99 - 0.89 * over.clamp(0.0, 1.0)
}

fn excessive_aliasing() -> YamlError {
    YamlError::new("document contains excessive aliasing")
}
