//! Finds the segments and the parts of snapshots that may have selected keys. It reads summaries only as far as its
//! caller goes on, so a search that ends early costs little.

use super::Reader;
use crate::error::Result;
use crate::files::{snapshot_summary_name, summary_name};
use crate::manifest::Snapshot;
use crate::summary::{Children, FAN_OUT, LEVELS, Node, Selection, Summary};
use futures_util::future::try_join_all;
use std::collections::{HashMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Size of the summaries that one reader keeps, in bytes.
const CACHE_BYTES_MAX: usize = 32 << 20;

/// The summaries that a reader has fetched, by their file names. `None` stands for one that is not available.
#[derive(Default)]
pub(super) struct SummaryCache {
    files: HashMap<String, Option<Arc<Summary>>>,
    bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    OldestFirst,
    NewestFirst,
}

pub(super) struct Search<'a> {
    reader: &'a Reader,
    selection: Selection<'a>,
    sequences: RangeInclusive<u64>,
    order: Order,
    /// Nodes that may have a selected key, in the order of the search.
    queue: VecDeque<Node>,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        reader: &'a Reader,
        selection: Selection<'a>,
        sequences: RangeInclusive<u64>,
        order: Order,
    ) -> Search<'a> {
        let first = Node::covering(LEVELS, *sequences.start());
        let last = Node::covering(LEVELS, *sequences.end());
        let roots = (first.number..=last.number).map(|number| Node { level: LEVELS, number });

        let mut search = Search { reader, selection, sequences, order, queue: VecDeque::new() };
        search.queue = search.in_order(roots).into();
        search
    }

    /// The next segments that may have a selected key, at most `count`. `None` at the end.
    pub(super) async fn next(&mut self, count: usize) -> Result<Option<Vec<u64>>> {
        loop {
            let nodes: Vec<Node> = self.queue.drain(..count.min(self.queue.len())).collect();
            if nodes.is_empty() {
                return Ok(None);
            }
            if nodes.iter().all(|node| node.level == 0) {
                return Ok(Some(nodes.iter().map(|node| node.number).collect()));
            }

            let expanded = try_join_all(nodes.into_iter().map(|node| self.expand(node))).await?;
            for node in expanded.into_iter().flatten().rev() {
                self.queue.push_front(node);
            }
        }
    }

    /// The children of a node that may have a selected key. A segment stands for itself.
    async fn expand(&self, node: Node) -> Result<Vec<Node>> {
        if node.level == 0 {
            return Ok(vec![node]);
        }

        // With a single child in the range, the smaller file of that child says as much.
        let mut children = self.in_order(node.children());
        if children.len() > 1
            && !matches!(self.selection, Selection::All)
            && let Some(summary) = self.reader.summary(node).await?
        {
            let selected = summary.children_with(self.selection);
            children.retain(|child| selected.contains(child.number));
        }
        Ok(children)
    }

    /// Those of the ascending nodes that overlap the range, in the order of the search.
    fn in_order(&self, nodes: impl Iterator<Item = Node>) -> Vec<Node> {
        let overlaps = |node: &Node| {
            let covered = node.sequences();
            covered.start().max(self.sequences.start()) <= covered.end().min(self.sequences.end())
        };

        let mut nodes: Vec<Node> = nodes.filter(overlaps).collect();
        if self.order == Order::NewestFirst {
            nodes.reverse();
        }
        nodes
    }
}

impl Reader {
    /// The summary of a node; `None` if it is not available.
    pub(super) async fn summary(&self, node: Node) -> Result<Option<Arc<Summary>>> {
        let is_complete = *node.sequences().end() <= self.manifest.span().last.sequence;
        if is_complete { self.cached_summary(summary_name(node)).await } else { Ok(None) }
    }

    /// The parts of a snapshot that may have a selected key.
    pub(super) async fn parts_with(&self, snapshot: &Snapshot, selection: Selection<'_>) -> Result<Vec<u64>> {
        let mut parts = Vec::new();
        for group in 0..snapshot.parts.div_ceil(FAN_OUT) {
            let mut selected = Children::ALL;
            if !matches!(selection, Selection::All)
                && let Some(summary) =
                    self.cached_summary(snapshot_summary_name(&snapshot.name, group)).await?
            {
                selected = summary.children_with(selection);
            }

            let in_group = group * FAN_OUT..snapshot.parts.min((group + 1) * FAN_OUT);
            parts.extend(in_group.filter(|part| selected.contains(*part)));
        }
        Ok(parts)
    }

    async fn cached_summary(&self, name: String) -> Result<Option<Arc<Summary>>> {
        if let Some(cached) = self.summaries.lock().files.get(&name) {
            return Ok(cached.clone());
        }
        let summary = self.archive.summary(name.clone()).await?.map(Arc::new);

        let mut cache = self.summaries.lock();
        if cache.bytes > CACHE_BYTES_MAX {
            *cache = SummaryCache::default();
        }
        cache.bytes += name.len() + summary.as_ref().map_or(0, |summary| summary.size);
        cache.files.insert(name, summary.clone());
        Ok(summary)
    }
}
