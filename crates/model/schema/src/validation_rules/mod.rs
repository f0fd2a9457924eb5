//! Validation rules of custom resources: the CEL expressions in `x-kubernetes-validations`.
//!
//! ```text
//! Structural --declared_type--> DeclaredType --compile--> CompiledRule, with its estimated cost
//! Structural --ValidationRules::compile--> ValidationRules --validate, with an object--> errors and warnings
//! ```

mod compile;
mod declared_type;
mod timer;
mod validate;

pub use compile::{CompiledRule, FieldPathError, compile, find_field, normalize_field_path};
pub use declared_type::declared_type;
pub use timer::{RuleTimer, RuleWork, set_rule_timer};
pub use validate::{CostBudget, ValidationRules};

#[cfg(test)]
mod tests;
