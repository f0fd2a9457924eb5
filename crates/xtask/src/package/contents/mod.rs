//! Other people's work in the packages, with its licences.
//!
//! ```text
//! crates      what cargo builds the programs from, with the C code in them --+--> licenses  their texts
//! toolchain   Rust's standard library ---------------------------------------+
//! system      libraries and certificates that only the image has ------------+--> bill      CycloneDX
//! ```

pub(super) mod bill;
pub(super) mod crates;
pub(super) mod licenses;
pub(super) mod system;
pub(super) mod toolchain;
