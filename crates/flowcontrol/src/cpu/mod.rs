//! Fair sharing of CPU time between flows.

/// CPU time of one flow.
#[derive(Debug, Default)]
pub struct CpuAccount {}
