//! This package has no code. Its manifest names the features that tests and tools add to the dependencies of the server.
//!
//! Cargo compiles a dependency again for each set of features. With this package, `cargo dev`, the quick tests and all
//! tests select the same set, and so share one build. `cargo verify` reports the features that are missing here.
