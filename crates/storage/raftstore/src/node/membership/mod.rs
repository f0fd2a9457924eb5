//! The members of a cluster: listing and changing them, and the cluster version that they share.

pub(super) mod members;
pub(super) mod probe;
pub(super) mod reconfigure;
pub(super) mod versions;
