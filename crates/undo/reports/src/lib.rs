//! The JSON documents that an API server returns below `/debug`, and that `pintle history`, `undelete` and `top` read.
//!
//! They are a crate of their own so that the tools do not depend on the server.

pub mod history;
pub mod top;
