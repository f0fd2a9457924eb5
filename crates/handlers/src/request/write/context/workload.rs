//! Writes that are large, or compile something. Their stages can't be cut into slices, so the scheduler runs
//! them as blocking work.

use pintle_flowcontrol::cpu;
use pintle_resources::API_EXTENSIONS_GROUP;
use pintle_schema::resource::{Resource, Version};

/// Groups whose objects are validated by compiling their schemas and expressions.
const COMPILED_GROUPS: [&str; 2] = [API_EXTENSIONS_GROUP, "admissionregistration.k8s.io"];

/// Size from which a body or an object makes a write large, in bytes: some milliseconds of work, so that the
/// cost of changing threads does not matter.
const LARGE: usize = 64 * 1024;

/// Announces that the write will process `bytes` bytes. Returns when it may block the thread for as long as
/// that takes.
pub(crate) async fn expect_bytes(bytes: usize) {
    if bytes >= LARGE {
        cpu::expect_long_polls().await;
    }
}

/// Announces that the write will validate an object of `version`. Returns when it may compile what that needs.
pub(crate) async fn expect_validation(resource: &Resource, version: &Version) {
    // Concurrent first writes wait for one compilation, so they could occupy any number of workers.
    let compiles_rules = version.schema.open().is_some_and(|schema| !schema.has_compiled_rules());

    if compiles_rules || COMPILED_GROUPS.contains(&resource.group.as_str()) {
        cpu::expect_long_polls().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_catalog::custom::{self, CrdSource};
    use pintle_flowcontrol::cpu::{CpuAccount, CpuScheduler};
    use pintle_meta::value::parse;
    use std::pin::pin;
    use std::sync::Arc;

    async fn is_blocking(resource: &Resource) -> bool {
        let work = async {
            expect_validation(resource, &resource.versions[0]).await;
            cpu::are_long_polls_expected()
        };
        CpuScheduler::for_current_runtime().run(&CpuAccount::default(), pin!(work)).await
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn only_writes_that_compile_are_blocking_work() {
        let crd = br#"{"spec": {"group": "example.com", "versions": [{"name": "v1", "storage": true}]},
            "status": {"acceptedNames": {"plural": "as", "singular": "a", "kind": "A", "listKind": "AList"},
                "conditions": [{"type": "Established", "status": "True"}]}}"#;
        let source: CrdSource = Arc::new(|| parse(crd).unwrap());
        let mut resource = custom::resource(&source(), 1, &source).unwrap();

        // A read compiles only the schema.
        let schema = resource.versions[0].schema.open().unwrap();
        assert!(schema.structural().is_none());
        assert!(is_blocking(&resource).await);

        assert!(schema.rules().is_none());
        assert!(!is_blocking(&resource).await);

        resource.group = API_EXTENSIONS_GROUP.into();
        assert!(is_blocking(&resource).await);
    }
}
