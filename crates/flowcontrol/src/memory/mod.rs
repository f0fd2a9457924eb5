//! The memory budget of requests.

/// Memory of one flow.
#[derive(Debug, Default)]
pub struct MemoryAccount {}
