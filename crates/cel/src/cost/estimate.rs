//! Estimate of the cost of an expression before it is evaluated.
//!
//! Upstream: checker.Cost

use super::path::Path;
use super::range::Range;
use super::{CHARACTER, PATTERN_CHARACTER, functions};
use crate::ast::{Call, Comprehension, ExprId, ExprKind, Literal};
use crate::check::{Checked, Reference};
use crate::types::Type;
use pintle_meta::Str;
use std::collections::HashMap;

/// Estimated cost.
pub type CostEstimate = Range;
/// Estimated number of characters, items or entries.
pub type SizeEstimate = Range;

/// Knows how large the parts of variables can be.
pub trait SizeOf {
    /// Size of the value at a path: a variable, followed by names of fields, `@items`, `@keys` and `@values`.
    fn size_of(&self, path: &[Str]) -> Option<SizeEstimate>;
}

/// Argument of a function.
#[derive(Clone, Debug)]
pub struct Node<'a> {
    pub(super) path: Vec<Str>,
    pub(super) ty: &'a Type,
    pub(super) literal: Option<&'a Literal>,
    pub(super) size: Option<SizeEstimate>,
}

/// Cost of a call without its arguments, and the size of the result if it is known.
#[derive(Clone, Copy, Debug)]
pub(super) struct CallEstimate {
    pub(super) cost: CostEstimate,
    pub(super) size: Option<SizeEstimate>,
}

/// Sizes of the keys and values in a list or map.
#[derive(Clone, Copy, Debug)]
struct Entries {
    is_list: bool,
    key: SizeEstimate,
    value: SizeEstimate,
}

/// Variable of a loop.
struct Local {
    name: Str,
    path: Path,
    size: Option<SizeEstimate>,
    entries: Option<Entries>,
}

pub(crate) fn estimate(checked: &Checked, sizes: &dyn SizeOf) -> CostEstimate {
    let mut estimator = Estimator {
        checked,
        sizes,
        costs: HashMap::new(),
        paths: HashMap::new(),
        known_sizes: HashMap::new(),
        known_entries: HashMap::new(),
        locals: Vec::new(),
    };
    estimator.cost(checked.ast.root)
}

pub(super) struct Estimator<'a> {
    checked: &'a Checked,
    sizes: &'a dyn SizeOf,
    /// Macros use some expressions twice.
    costs: HashMap<ExprId, CostEstimate>,
    paths: HashMap<ExprId, Path>,
    known_sizes: HashMap<ExprId, SizeEstimate>,
    known_entries: HashMap<ExprId, Entries>,
    locals: Vec<Local>,
}

impl<'a> Estimator<'a> {
    fn cost(&mut self, id: ExprId) -> CostEstimate {
        if let Some(known) = self.costs.get(&id) {
            return *known;
        }
        let checked = self.checked;
        let cost = match checked.ast.kind(id) {
            ExprKind::Missing | ExprKind::Literal(_) => Range::default(),
            ExprKind::Ident(name) => self.ident(id, name),
            // A name with dots, such as `net.IP`.
            ExprKind::Select { field, .. } if checked.reference(id).is_some() => {
                self.paths.insert(id, Path::default().child(field.clone()));
                Range::fixed(1)
            }
            // Presence tests are free.
            ExprKind::Select { operand, test: true, .. } => self.cost(*operand),
            ExprKind::Select { operand, field, .. } => self.select(id, *operand, field),
            ExprKind::Call(call) => self.call(id, call),
            ExprKind::List(elements) => {
                let mut cost = Range::fixed(10);
                let mut size = if elements.is_empty() { Range::default() } else { Range::NONE };
                for element in elements {
                    cost = cost.plus(self.cost(element.value));
                    size = size.union(self.size_or_unknown(element.value));
                }
                self.known_entries.insert(id, Entries { is_list: true, key: Range::fixed(1), value: size });
                cost
            }
            ExprKind::Map(entries) => {
                let mut cost = Range::fixed(30);
                let none = if entries.is_empty() { Range::default() } else { Range::NONE };
                let mut key = none;
                let mut value = none;
                for entry in entries {
                    cost = cost.plus(self.cost(entry.key)).plus(self.cost(entry.value));
                    key = key.union(self.size_or_unknown(entry.key));
                    value = value.union(self.size_or_unknown(entry.value));
                }
                self.known_entries.insert(id, Entries { is_list: false, key, value });
                cost
            }
            ExprKind::Object { fields, .. } => {
                fields.iter().fold(Range::fixed(40), |cost, field| cost.plus(self.cost(field.value)))
            }
            ExprKind::Comprehension(comprehension) if self.is_binding(comprehension) => {
                self.binding(id, comprehension)
            }
            ExprKind::Comprehension(comprehension) => self.comprehension(id, comprehension),
        };
        self.costs.insert(id, cost);
        cost
    }

    fn ident(&mut self, id: ExprId, name: &Str) -> CostEstimate {
        let path =
            self.local(name).map_or_else(|| Path::default().child(name.clone()), |local| local.path.clone());
        self.paths.insert(id, path);
        Range::fixed(1)
    }

    fn select(&mut self, id: ExprId, operand: ExprId, field: &Str) -> CostEstimate {
        let cost = self.cost(operand);
        self.paths.insert(id, self.path(operand).child(field.clone()));
        let reads = matches!(self.checked.ty(operand), Type::Map(..) | Type::Object(_) | Type::Variable(_));
        if reads { cost.plus(Range::fixed(1)) } else { cost }
    }

    fn call(&mut self, id: ExprId, call: &'a Call) -> CostEstimate {
        if call.function == "dyn"
            && let [value] = call.arguments[..]
        {
            let cost = self.cost(value).plus(Range::fixed(1));
            self.copy_sizes(id, value);
            return cost;
        }
        // The size of an argument is looked up before the next one can change its path.
        let (costs, arguments): (Vec<CostEstimate>, Vec<Node<'a>>) =
            call.arguments.iter().map(|id| (self.cost(*id), self.node(*id))).unzip();
        let overloads: Vec<&'static str> = self.checked.overloads(id).map(|overload| overload.id).collect();
        if overloads.is_empty() {
            return Range::default();
        }
        let is_member = self.checked.overloads(id).any(|overload| overload.is_member);
        let target = call.target.filter(|_| is_member);
        let target_cost = target.map_or(Range::default(), |target| self.cost(target));
        let target = target.map(|target| self.node(target));
        let mut cost = Range::NONE;
        let mut size = None::<SizeEstimate>;
        for overload in overloads {
            let estimate = self.overload(id, call, overload, target.as_ref(), &arguments, &costs);
            cost = cost.union(estimate.cost);
            size = match (size, estimate.size) {
                (Some(size), Some(other)) => Some(size.union(other)),
                (size, other) => size.or(other),
            };
            let element = match overload {
                "index_list" => Some("@items"),
                "index_map" => Some("@values"),
                _ => None,
            };
            if let (Some(part), Some(operand)) = (element, call.arguments.first()) {
                size = self.entries(*operand).map(|entries| entries.value);
                self.paths.insert(id, self.path(*operand).child(part.into()));
            }
            size = size.or_else(|| self.size(id));
        }
        self.set_size(id, size);
        target_cost.plus(cost)
    }

    /// Cost of one overload with its arguments.
    fn overload(
        &mut self,
        id: ExprId,
        call: &Call,
        overload: &str,
        target: Option<&Node<'a>>,
        arguments: &[Node<'a>],
        costs: &[CostEstimate],
    ) -> CallEstimate {
        let sum = costs.iter().fold(Range::default(), |sum, cost| sum.plus(*cost));
        // With the part before the dot, as in `ip.isCanonical`.
        let function = match self.checked.reference(id) {
            Some(Reference::Function { name, .. }) => name,
            _ => &call.function,
        };
        let known = functions::by_overload(self.sizes, overload, target, arguments)
            .or_else(|| functions::by_name(self.sizes, function, overload, target, arguments));
        if let Some(known) = known {
            return CallEstimate { cost: known.cost.plus(sum), size: known.size };
        }
        let size = |node: &Node<'_>| node.size.unwrap_or(Range::UNKNOWN);
        let plain = |cost: CostEstimate| CallEstimate { cost: cost.plus(sum), size: None };
        match (overload, target, arguments) {
            ("string_format", Some(target), _) => plain(size(target).scaled(CHARACTER)),
            ("string_to_bytes", _, [text]) => {
                let size = size(text);
                let bytes = Range { min: size.min, max: size.max.wrapping_mul(4) };
                CallEstimate { cost: size.scaled(CHARACTER).plus(sum), size: Some(bytes) }
            }
            ("bytes_to_string", _, [bytes]) => {
                let size = size(bytes);
                let text = Range { min: size.min / 4, max: size.max };
                CallEstimate { cost: size.scaled(CHARACTER).plus(sum), size: Some(text) }
            }
            ("strings_quote", _, [text]) => {
                let size = size(text);
                let quoted =
                    Range { min: size.min.wrapping_add(2), max: size.max.wrapping_mul(2).wrapping_add(2) };
                CallEstimate { cost: size.scaled(CHARACTER).plus(sum), size: Some(quoted) }
            }
            ("starts_with_string" | "ends_with_string", _, [part]) => plain(size(part).scaled(CHARACTER)),
            ("in_list", _, [_, list]) => plain(size(list)),
            ("dra_includes_dyn_dyn", ..) => plain(Range { min: 0, max: crate::library::devices::VALUES_MAX }),
            ("matches_string", Some(text), [pattern]) => {
                let text = size(text).plus(Range::fixed(1)).scaled(CHARACTER);
                plain(text.times(size(pattern).scaled(PATTERN_CHARACTER)))
            }
            ("contains_string", Some(text), [part]) => {
                plain(size(text).scaled(CHARACTER).times(size(part).scaled(CHARACTER)))
            }
            ("logical_and" | "logical_or", _, [_, _]) => {
                let cost = Range { min: costs[0].min, max: costs[0].plus(costs[1]).max };
                CallEstimate { cost, size: None }
            }
            ("conditional", _, [_, yes, no]) => {
                let yes_id = call.arguments[1];
                let no_id = call.arguments[2];
                self.join_entries(id, yes_id, no_id);
                let cost = costs[0].plus(costs[1].union(costs[2]));
                CallEstimate { cost, size: Some(size(yes).union(size(no))) }
            }
            ("add_string" | "add_bytes" | "add_list", _, [first, second]) => {
                let size = size(first).plus(size(second));
                self.join_entries(id, call.arguments[0], call.arguments[1]);
                let cost = if overload == "add_list" { Range::fixed(1) } else { size.scaled(CHARACTER) };
                CallEstimate { cost: cost.plus(sum), size: Some(size) }
            }
            (
                "less_string"
                | "greater_string"
                | "less_equals_string"
                | "greater_equals_string"
                | "less_bytes"
                | "greater_bytes"
                | "less_equals_bytes"
                | "greater_equals_bytes"
                | "equals"
                | "not_equals",
                _,
                [first, second],
            ) => {
                let most = size(first).max.min(size(second).max);
                plain(Range { min: u64::from(most > 0), max: most }.scaled(CHARACTER))
            }
            _ => plain(Range::fixed(1)),
        }
    }

    fn comprehension(&mut self, id: ExprId, loop_: &Comprehension) -> CostEstimate {
        let mut cost = self.cost(loop_.range).plus(self.cost(loop_.initial));
        self.bind(&loop_.accumulator, loop_.initial);
        let outer = self.locals.len();
        let entries = self.entries(loop_.range);
        let is_list = entries
            .map_or_else(|| matches!(self.checked.ty(loop_.range), Type::List(_)), |entries| entries.is_list);
        let (key, value) = if is_list { ("@indices", "@items") } else { ("@keys", "@values") };
        let key_size = entries.map(|entries| entries.key);
        let value_size = entries.map(|entries| entries.value);
        if let Some(second) = &loop_.second_variable {
            self.push(&loop_.variable, loop_.range, key, key_size);
            self.push(second, loop_.range, value, value_size);
        } else if is_list {
            self.push(&loop_.variable, loop_.range, value, value_size);
        } else {
            self.push(&loop_.variable, loop_.range, key, key_size);
        }
        let turn = self.cost(loop_.condition).plus(self.cost(loop_.step));
        self.locals.truncate(outer);
        cost = cost.plus(self.cost(loop_.result));
        self.locals.truncate(outer - 1);
        let turns = self.size_or_unknown(loop_.range);
        cost = cost.plus(turns.times(turn));
        match self.checked.ast.kind(loop_.initial) {
            ExprKind::Literal(_) => {
                let size = self.size(loop_.initial);
                self.set_size(id, size);
            }
            ExprKind::List(_) | ExprKind::Map(_) => {
                self.set_size(id, Some(turns));
                if let Some(entries) = self.entries(loop_.step) {
                    self.known_entries.insert(id, entries);
                }
            }
            _ => {}
        }
        cost
    }

    /// Whether a loop only gives a name to a value.
    fn is_binding(&self, loop_: &Comprehension) -> bool {
        let ast = &self.checked.ast;
        matches!(ast.kind(loop_.range), ExprKind::List(elements) if elements.is_empty())
            && matches!(ast.kind(loop_.condition), ExprKind::Literal(Literal::Bool(false)))
    }

    fn binding(&mut self, id: ExprId, loop_: &Comprehension) -> CostEstimate {
        let cost = self.cost(loop_.range).plus(self.cost(loop_.initial));
        self.bind(&loop_.accumulator, loop_.initial);
        let cost = cost.plus(self.cost(loop_.result));
        self.copy_sizes(id, loop_.result);
        self.locals.pop();
        cost
    }

    fn bind(&mut self, name: &Str, value: ExprId) {
        let path = self.path(value);
        let size = self.size(value);
        let entries = self.entries(value);
        self.locals.push(Local { name: name.clone(), path, size, entries });
    }

    fn push(&mut self, name: &Str, range: ExprId, part: &str, size: Option<SizeEstimate>) {
        let path = self.path(range).child(part.into());
        self.locals.push(Local { name: name.clone(), path, size, entries: None });
    }

    fn local(&self, name: &Str) -> Option<&Local> {
        self.locals.iter().rev().find(|local| local.name == *name)
    }

    /// The variable that an expression names.
    fn named(&self, id: ExprId) -> Option<&Local> {
        match self.checked.ast.kind(id) {
            ExprKind::Ident(name) => self.local(name),
            _ => None,
        }
    }

    fn path(&self, id: ExprId) -> Path {
        let local = self.named(id).map(|local| &local.path);
        local.or_else(|| self.paths.get(&id)).cloned().unwrap_or_default()
    }

    fn node(&mut self, id: ExprId) -> Node<'a> {
        let path = self.path(id).to_vec();
        let checked = self.checked;
        let literal = match checked.ast.kind(id) {
            ExprKind::Literal(literal) => Some(literal),
            _ => None,
        };
        Node { path, ty: checked.ty(id), literal, size: self.size(id) }
    }

    fn size_or_unknown(&mut self, id: ExprId) -> SizeEstimate {
        self.size(id).unwrap_or(Range::UNKNOWN)
    }

    fn size(&mut self, id: ExprId) -> Option<SizeEstimate> {
        if let Some(known) = self.known_sizes.get(&id) {
            return Some(*known);
        }
        let fixed = match self.checked.ast.kind(id) {
            ExprKind::Literal(Literal::String(text)) => Some(text.chars().count()),
            ExprKind::Literal(Literal::Bytes(bytes)) => Some(bytes.len()),
            ExprKind::Literal(_) => Some(1),
            ExprKind::List(elements) => Some(elements.len()),
            ExprKind::Map(entries) => Some(entries.len()),
            _ => None,
        };
        if let Some(fixed) = fixed {
            return Some(Range::fixed(fixed as u64));
        }
        let path = self.path(id).to_vec();
        if !path.is_empty()
            && let Some(size) = self.sizes.size_of(&path)
        {
            self.known_sizes.insert(id, size);
            return Some(size);
        }
        if is_scalar(self.checked.ty(id)) {
            return Some(Range::fixed(1));
        }
        self.named(id)?.size
    }

    fn set_size(&mut self, id: ExprId, size: Option<SizeEstimate>) {
        if let Some(size) = size {
            self.known_sizes.insert(id, size);
        }
    }

    fn entries(&self, id: ExprId) -> Option<Entries> {
        self.known_entries.get(&id).copied().or_else(|| self.named(id)?.entries)
    }

    fn join_entries(&mut self, id: ExprId, first: ExprId, second: ExprId) {
        if let (Some(first), Some(second)) = (self.entries(first), self.entries(second)) {
            let key = first.key.union(second.key);
            let value = first.value.union(second.value);
            self.known_entries.insert(id, Entries { is_list: first.is_list, key, value });
        }
    }

    fn copy_sizes(&mut self, to: ExprId, from: ExprId) {
        let size = self.size(from);
        self.set_size(to, size);
        if let Some(entries) = self.entries(from) {
            self.known_entries.insert(to, entries);
        }
    }
}

fn is_scalar(ty: &Type) -> bool {
    match ty {
        Type::Bool | Type::Double | Type::Duration | Type::Int | Type::Timestamp | Type::Uint => true,
        _ => ty.as_optional().is_some_and(is_scalar),
    }
}
