//! CEL, the Common Expression Language, as Kubernetes uses it: in validation rules of custom resources, admission
//! policies, and configuration files.
//!
//! ```text
//! text -- parse --> syntax tree -- check --> Program -- evaluate, with variables --> Val
//!                                            Program -- estimate_cost --> CostEstimate
//! ```
//!
//! Errors, limits and costs are those of cel-go with Kubernetes' libraries. Expressions read objects in place.
//!
//! An expression must be accepted exactly if kube-apiserver accepts it. The crate `cel` has no type checker, no costs and
//! none of Kubernetes' libraries, and cel-cxx needs a C++ build. Each evaluation has a budget, so code that visits all
//! elements of a list or a text must charge for them first.

mod ast;
mod check;
mod cost;
mod declarations;
#[cfg(test)]
mod depth;
mod environment;
mod eval;
mod library;
mod messages;
mod parse;
mod program;
mod reserved;
mod shard_selector;
mod source;
#[cfg(test)]
mod specification;
mod types;
mod value;

pub use cost::estimate::{CostEstimate, Node, SizeEstimate, SizeOf};
pub use environment::{Compatibility, Environment};
pub use eval::{EvalError, Variables};
pub use program::{CALL_COST_MAX, INSTANTIATION_FAILED, Program, Usage};
pub use reserved::is_reserved;
pub use shard_selector::{InvalidShardSelector, ShardField, ShardSelector};
pub use source::{CompileError, Issue, Position};
pub use types::{Fields, ObjectType, Type};
pub use value::{
    Attributes, Authorize, Authorizer, Decision, DeclaredKind, DeclaredObject, DeclaredType, Extension, Key,
    List, ListKind, Map, NamedFormat, ParsedBytes, ResourceAttributes, Timestamp, Val, escape,
};
