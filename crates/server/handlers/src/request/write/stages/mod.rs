//! Stages of a write. Each takes what the one before it made, so that none can be left out.
//!
//! ```text
//! namespace > live > decode > metadata > field_manager > mutating_admission > escalation > allocator
//!           > prepare > validate > validating_admission > commit
//! ```

pub(crate) mod allocator;
pub(super) mod commit;
pub(super) mod decode;
pub(super) mod escalation;
pub(super) mod field_manager;
pub(super) mod initial_status;
pub(super) mod live;
pub(super) mod metadata;
pub(super) mod mutating_admission;
pub(super) mod namespace;
pub(super) mod prepare;
pub(super) mod validate;
pub(super) mod validating_admission;
