//! The chart in the release archive.

use super::cli::{self, template, template_of_chart};
use pintle_tests::member::good;
use pintle_tests::{Directory, program, xtask};
use std::time::Duration;
use tokio::process::Command;

/// Time limit for one command.
const TIMEOUT: Duration = Duration::from_secs(600);

#[tokio::test]
async fn chart_needs_no_other_directory_of_the_archive() {
    if !cli::is_here().await || !crate::deployment::can_package().await {
        return;
    }
    let directory = Directory::new();
    let mut package = Command::new(xtask());
    // A small program, since compressing the server takes seconds.
    package.args(["package", "--binary", "/bin/true", "--output"]).arg(directory.path());
    package.env("SOURCE_DATE_EPOCH", "1800000000");
    good(program::run(package, "", TIMEOUT).await);

    let mut unpack = Command::new("sh");
    unpack.args(["-c", "tar --extract --strip-components=1 --file pintle-*-linux-*.tar.gz && rm -r deploy"]);
    unpack.current_dir(directory.path());
    good(program::run(unpack, "", TIMEOUT).await);

    let flags = ["--set=monitoring.rules.enabled=true,monitoring.dashboard.enabled=true"];
    assert_eq!(
        template_of_chart(&directory.path().join("helm/pintle"), &flags).await,
        template(&flags).await
    );
}
