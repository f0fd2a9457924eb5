//! Label selectors and field selectors.
//!
//! ```text
//! text ── lexer ── parser ─┐
//! LabelSelector document ──┴─> LabelSelector ── matches(labels)
//! text ─────────────────────> FieldSelector ── transform(names) ── matches(field -> text)
//! ```
//! Matching does not allocate. Parse errors have Kubernetes' messages, because clients receive them with code 400.

mod field_selector;
mod label_selector;
mod parser;
mod requirement;

pub use field_selector::{FieldRequirement, FieldSelector, escape_field_value};
pub use label_selector::LabelSelector;
pub use requirement::{LabelOperator, LabelRequirement};
