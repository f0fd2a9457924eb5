//! Estimate of the cost of an expression before it is evaluated.
//!
//! Upstream: checker.Cost

use super::path::Path;
use super::{CHARACTER, PATTERN_CHARACTER, Range, functions, runtime};
use crate::ast::{Call, Comprehension, Element, Entry, ExprId, ExprKind, Literal};
use crate::check::{Checked, Reference};
use crate::types::Type;
use pintle_meta::{KubernetesVersion, Str, UngatedChange};
use std::collections::HashMap;

/// Values of all attributes of a device together.
///
/// See upstream: resource.ResourceSliceMaxAttributeValuesPerDevice
const DEVICE_VALUES_MAX: u64 = 48;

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

pub(crate) fn estimate(checked: &Checked, sizes: &dyn SizeOf, version: KubernetesVersion) -> CostEstimate {
    let mut estimator = Estimator {
        checked,
        sizes,
        version,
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
    version: KubernetesVersion,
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
            ExprKind::Ident(name) => self.cost_ident(id, name),
            // A name with dots, such as `net.IP`.
            ExprKind::Select { field, .. } if checked.reference(id).is_some() => {
                self.paths.insert(id, Path::default().child(field.clone()));
                Range::fixed(1)
            }
            // Presence tests are free.
            ExprKind::Select { operand, test: true, .. } => self.cost(*operand),
            ExprKind::Select { operand, field, .. } => self.cost_select(id, *operand, field),
            ExprKind::Call(call) => self.cost_call(id, call),
            ExprKind::List(elements) => self.cost_create_list(id, elements),
            ExprKind::Map(entries) => self.cost_create_map(id, entries),
            ExprKind::Object { fields, .. } => {
                let base_cost = Range::fixed(runtime::OBJECT);
                fields.iter().fold(base_cost, |cost, field| cost.plus(self.cost(field.value)))
            }
            ExprKind::Comprehension(comprehension) if self.is_bind(comprehension) => {
                self.cost_bind(id, comprehension)
            }
            ExprKind::Comprehension(comprehension) => self.cost_comprehension(id, comprehension),
        };

        self.costs.insert(id, cost);
        cost
    }

    fn cost_create_list(&mut self, id: ExprId, elements: &[Element]) -> CostEstimate {
        let mut cost = Range::fixed(runtime::LIST);
        let mut size = if elements.is_empty() { Range::default() } else { Range::NONE };
        for element in elements {
            cost = cost.plus(self.cost(element.value));
            size = size.union(self.size_or_unknown(element.value));
        }

        self.known_entries.insert(id, Entries { is_list: true, key: Range::fixed(1), value: size });
        cost
    }

    fn cost_create_map(&mut self, id: ExprId, entries: &[Entry]) -> CostEstimate {
        let mut cost = Range::fixed(runtime::MAP);
        let initial_size = if entries.is_empty() { Range::default() } else { Range::NONE };
        let mut key = initial_size;
        let mut value = initial_size;
        for entry in entries {
            cost = cost.plus(self.cost(entry.key)).plus(self.cost(entry.value));
            key = key.union(self.size_or_unknown(entry.key));
            value = value.union(self.size_or_unknown(entry.value));
        }

        self.known_entries.insert(id, Entries { is_list: false, key, value });
        cost
    }

    fn cost_ident(&mut self, id: ExprId, name: &Str) -> CostEstimate {
        let path = match self.peek_local_var(name) {
            Some(local) => local.path.clone(),
            None => Path::default().child(name.clone()),
        };
        self.paths.insert(id, path);
        Range::fixed(1)
    }

    fn cost_select(&mut self, id: ExprId, operand: ExprId, field: &Str) -> CostEstimate {
        let cost = self.cost(operand);
        self.paths.insert(id, self.path(operand).child(field.clone()));

        let has_fields =
            matches!(self.checked.ty(operand), Type::Map(..) | Type::Object(_) | Type::Variable(_));
        if has_fields { cost.plus(Range::fixed(1)) } else { cost }
    }

    fn cost_call(&mut self, id: ExprId, call: &'a Call) -> CostEstimate {
        if call.function == "dyn"
            && let [value] = call.arguments[..]
        {
            let cost = self.cost(value).plus(Range::fixed(1));
            self.copy_size_estimates(id, value);
            return cost;
        }

        // The size of an argument is looked up before the next one can change its path.
        let (arg_costs, arguments): (Vec<CostEstimate>, Vec<Node<'a>>) =
            call.arguments.iter().map(|id| (self.cost(*id), self.new_ast_node(*id))).unzip();

        let overloads: Vec<&'static str> = self.checked.overloads(id).map(|overload| overload.id).collect();
        if overloads.is_empty() {
            return Range::default();
        }

        let is_member = self.checked.overloads(id).any(|overload| overload.is_member);
        let target = if is_member { call.target } else { None };
        let target_cost = target.map_or(Range::default(), |target| self.cost(target));
        let target = target.map(|target| self.new_ast_node(target));

        let mut cost = Range::NONE;
        let mut size = None::<SizeEstimate>;
        for overload in overloads {
            let estimate = self.function_cost(id, call, overload, target.as_ref(), &arguments, &arg_costs);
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
                size = self.compute_entry_size(*operand).map(|entries| entries.value);
                self.paths.insert(id, self.path(*operand).child(part.into()));
            }
            size = size.or_else(|| self.compute_size(id));
        }

        self.set_size(id, size);
        target_cost.plus(cost)
    }

    /// Cost of one overload with its arguments.
    fn function_cost(
        &mut self,
        id: ExprId,
        call: &Call,
        overload: &str,
        target: Option<&Node<'a>>,
        arguments: &[Node<'a>],
        arg_costs: &[CostEstimate],
    ) -> CallEstimate {
        let arg_cost_sum = arg_costs.iter().fold(Range::default(), |sum, cost| sum.plus(*cost));
        let is_revised = UngatedChange::CelCostEstimatesAreRevised.applies(self.version);
        if overload == "dra_includes_dyn_dyn" && !is_revised {
            return CallEstimate {
                cost: Range { min: 0, max: DEVICE_VALUES_MAX }.plus(arg_cost_sum),
                size: None,
            };
        }

        // With the part before the dot, as in `ip.isCanonical`.
        let function = match self.checked.reference(id) {
            Some(Reference::Function { name, .. }) => name,
            _ => &call.function,
        };
        let estimate = functions::by_overload(self.sizes, overload, target, arguments)
            .or_else(|| functions::by_name(self.sizes, function, overload, target, arguments));
        if let Some(estimate) = estimate {
            return CallEstimate { cost: estimate.cost.plus(arg_cost_sum), size: estimate.size };
        }

        let size = |node: &Node<'_>| node.size.unwrap_or(Range::UNKNOWN);
        let with_arg_costs = |cost: CostEstimate| CallEstimate { cost: cost.plus(arg_cost_sum), size: None };
        match (overload, target, arguments) {
            ("string_format", Some(target), _) => with_arg_costs(size(target).scaled(CHARACTER)),
            ("string_to_bytes", _, [text]) => {
                let size = size(text);
                let bytes = Range { min: size.min, max: size.max.wrapping_mul(4) };
                CallEstimate { cost: size.scaled(CHARACTER).plus(arg_cost_sum), size: Some(bytes) }
            }
            ("bytes_to_string", _, [bytes]) => {
                let size = size(bytes);
                let text = Range { min: size.min / 4, max: size.max };
                CallEstimate { cost: size.scaled(CHARACTER).plus(arg_cost_sum), size: Some(text) }
            }
            ("strings_quote", _, [text]) => {
                let size = size(text);
                let quoted =
                    Range { min: size.min.wrapping_add(2), max: size.max.wrapping_mul(2).wrapping_add(2) };
                CallEstimate { cost: size.scaled(CHARACTER).plus(arg_cost_sum), size: Some(quoted) }
            }
            ("starts_with_string" | "ends_with_string", _, [part]) => {
                with_arg_costs(size(part).scaled(CHARACTER))
            }
            ("in_list", _, [_, list]) => with_arg_costs(size(list)),
            ("matches_string", Some(text), [pattern]) | ("matches", None, [text, pattern])
                if target.is_some() || is_revised =>
            {
                let text = size(text).plus(Range::fixed(1)).scaled(CHARACTER);
                with_arg_costs(text.times(size(pattern).scaled(PATTERN_CHARACTER)))
            }
            ("contains_string", Some(text), [part]) => {
                with_arg_costs(size(text).scaled(CHARACTER).times(size(part).scaled(CHARACTER)))
            }
            ("logical_and" | "logical_or", _, [_, _]) => {
                // The second operand is not evaluated if the first one decides.
                let cost = Range { min: arg_costs[0].min, max: arg_costs[0].plus(arg_costs[1]).max };
                CallEstimate { cost, size: None }
            }
            ("conditional", _, [_, if_true, if_false]) => {
                let true_id = call.arguments[1];
                let false_id = call.arguments[2];
                self.join_entries(id, true_id, false_id);
                let cost = arg_costs[0].plus(arg_costs[1].union(arg_costs[2]));
                CallEstimate { cost, size: Some(size(if_true).union(size(if_false))) }
            }
            ("add_string" | "add_bytes" | "add_list", _, [first, second]) => {
                let size = size(first).plus(size(second));
                self.join_entries(id, call.arguments[0], call.arguments[1]);
                let cost = if overload == "add_list" { Range::fixed(1) } else { size.scaled(CHARACTER) };
                CallEstimate { cost: cost.plus(arg_cost_sum), size: Some(size) }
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
                let smallest_max = size(first).max.min(size(second).max);
                let compared = Range { min: u64::from(smallest_max > 0), max: smallest_max };
                with_arg_costs(compared.scaled(CHARACTER))
            }
            _ => with_arg_costs(Range::fixed(1)),
        }
    }

    fn cost_comprehension(&mut self, id: ExprId, comprehension: &Comprehension) -> CostEstimate {
        let mut cost = self.cost(comprehension.range).plus(self.cost(comprehension.initial));
        self.push_local_var(&comprehension.accumulator, comprehension.initial);

        let outer = self.locals.len();
        self.push_iter_vars(comprehension);
        let iteration_cost = self.cost(comprehension.condition).plus(self.cost(comprehension.step));

        // The result sees the accumulator, but not the iteration variables.
        self.locals.truncate(outer);
        cost = cost.plus(self.cost(comprehension.result));
        self.locals.truncate(outer - 1);

        let range_count = self.size_or_unknown(comprehension.range);
        cost = cost.plus(range_count.times(iteration_cost));

        match self.checked.ast.kind(comprehension.initial) {
            ExprKind::Literal(_) => {
                let size = self.compute_size(comprehension.initial);
                self.set_size(id, size);
            }
            ExprKind::List(_) | ExprKind::Map(_) => {
                self.set_size(id, Some(range_count));
                if let Some(entries) = self.compute_entry_size(comprehension.step) {
                    self.known_entries.insert(id, entries);
                }
            }
            _ => {}
        }
        cost
    }

    fn push_iter_vars(&mut self, comprehension: &Comprehension) {
        let range = comprehension.range;
        let entries = self.compute_entry_size(range);
        let is_list = match entries {
            Some(entries) => entries.is_list,
            None => matches!(self.checked.ty(range), Type::List(_)),
        };
        let key = if is_list { "@indices" } else { "@keys" };
        let value = if is_list { "@items" } else { "@values" };
        let key_size = entries.map(|entries| entries.key);
        let value_size = entries.map(|entries| entries.value);

        if let Some(second) = &comprehension.second_variable {
            self.push_iter_var(&comprehension.variable, range, key, key_size);
            self.push_iter_var(second, range, value, value_size);
        } else if is_list {
            self.push_iter_var(&comprehension.variable, range, value, value_size);
        } else {
            self.push_iter_var(&comprehension.variable, range, key, key_size);
        }
    }

    /// Whether a loop only gives a name to a value.
    fn is_bind(&self, comprehension: &Comprehension) -> bool {
        let ast = &self.checked.ast;
        matches!(ast.kind(comprehension.range), ExprKind::List(elements) if elements.is_empty())
            && matches!(ast.kind(comprehension.condition), ExprKind::Literal(Literal::Bool(false)))
    }

    fn cost_bind(&mut self, id: ExprId, comprehension: &Comprehension) -> CostEstimate {
        let cost = self.cost(comprehension.range).plus(self.cost(comprehension.initial));
        self.push_local_var(&comprehension.accumulator, comprehension.initial);
        let cost = cost.plus(self.cost(comprehension.result));
        self.copy_size_estimates(id, comprehension.result);
        self.locals.pop();
        cost
    }

    fn push_local_var(&mut self, name: &Str, value: ExprId) {
        let path = self.path(value);
        let size = self.compute_size(value);
        let entries = self.compute_entry_size(value);
        self.locals.push(Local { name: name.clone(), path, size, entries });
    }

    fn push_iter_var(&mut self, name: &Str, range: ExprId, part: &str, size: Option<SizeEstimate>) {
        let path = self.path(range).child(part.into());
        self.locals.push(Local { name: name.clone(), path, size, entries: None });
    }

    fn peek_local_var(&self, name: &Str) -> Option<&Local> {
        self.locals.iter().rev().find(|local| local.name == *name)
    }

    /// The variable that an expression names.
    fn local_var_of(&self, id: ExprId) -> Option<&Local> {
        match self.checked.ast.kind(id) {
            ExprKind::Ident(name) => self.peek_local_var(name),
            _ => None,
        }
    }

    fn path(&self, id: ExprId) -> Path {
        let local = self.local_var_of(id).map(|local| &local.path);
        local.or_else(|| self.paths.get(&id)).cloned().unwrap_or_default()
    }

    fn new_ast_node(&mut self, id: ExprId) -> Node<'a> {
        let path = self.path(id).to_vec();
        let checked = self.checked;
        let literal = match checked.ast.kind(id) {
            ExprKind::Literal(literal) => Some(literal),
            _ => None,
        };
        Node { path, ty: checked.ty(id), literal, size: self.compute_size(id) }
    }

    fn size_or_unknown(&mut self, id: ExprId) -> SizeEstimate {
        self.compute_size(id).unwrap_or(Range::UNKNOWN)
    }

    fn compute_size(&mut self, id: ExprId) -> Option<SizeEstimate> {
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
        self.local_var_of(id)?.size
    }

    fn set_size(&mut self, id: ExprId, size: Option<SizeEstimate>) {
        if let Some(size) = size {
            self.known_sizes.insert(id, size);
        }
    }

    fn compute_entry_size(&self, id: ExprId) -> Option<Entries> {
        self.known_entries.get(&id).copied().or_else(|| self.local_var_of(id)?.entries)
    }

    fn join_entries(&mut self, id: ExprId, first: ExprId, second: ExprId) {
        if let (Some(first), Some(second)) = (self.compute_entry_size(first), self.compute_entry_size(second))
        {
            let key = first.key.union(second.key);
            let value = first.value.union(second.value);
            self.known_entries.insert(id, Entries { is_list: first.is_list, key, value });
        }
    }

    fn copy_size_estimates(&mut self, to: ExprId, from: ExprId) {
        let size = self.compute_size(from);
        self.set_size(to, size);
        if let Some(entries) = self.compute_entry_size(from) {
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
