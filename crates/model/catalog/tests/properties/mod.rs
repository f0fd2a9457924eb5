//! Properties of managed fields, patches and custom resources, checked with random documents. `PROPTEST_CASES` sets the
//! number of cases.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a failed step is a failed test")]

mod apply;
mod custom_resources;
mod fields_v1;
mod normal_form;
mod patches;
mod reverse;
mod shortcuts;

use proptest::prelude::ProptestConfig;

/// Failures print the bytes that reproduce them; nothing is saved.
fn config() -> ProptestConfig {
    ProptestConfig { failure_persistence: None, ..ProptestConfig::default() }
}
