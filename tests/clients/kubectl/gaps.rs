//! kubectl commands that the server does not support yet. Each entry has kube-apiserver's output and the
//! capability that is missing. The test fails as soon as a command works, so that it moves to the other
//! tests.

use super::shop;
use std::fs;
use std::path::Path;

struct Gap {
    /// Command line.
    line: &'static str,
    /// Part of the output with kube-apiserver, on standard output or standard error.
    output: &'static str,
    /// Missing capability, as listed in tests/conformance/README.md.
    capability: &'static str,
}

const fn gap(line: &'static str, output: &'static str, capability: &'static str) -> Gap {
    Gap { line, output, capability }
}

const GAPS: &[Gap] = &[gap("get flowschemas exempt --no-headers", "False", "system-objects")];

#[tokio::test]
async fn unsupported_commands_still_fail() {
    shop!(kubectl, server);
    let capabilities =
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("conformance/README.md"));
    let capabilities = capabilities.unwrap();
    for gap in GAPS {
        let named = format!("- `{}`: ", gap.capability);
        assert!(
            capabilities.contains(&named),
            "{} needs {}, which tests/conformance/README.md does not list",
            gap.line,
            gap.capability
        );
        let result = kubectl.run(gap.line).await;
        let works = result.ended.stdout.contains(gap.output) || result.ended.stderr.contains(gap.output);
        assert!(!works, "the command works now: move it to the other tests: {result:#?}");
    }
    server.stop().await;
}
