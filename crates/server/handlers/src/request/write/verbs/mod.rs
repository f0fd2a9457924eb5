//! Handlers of the requests that write. Each reads its body and options, passes the stages, and responds.

pub(super) mod actions;
pub(super) mod apply;
pub(super) mod create;
pub(super) mod delete;
pub(super) mod patch;
pub(super) mod reviews;
pub(super) mod update;
