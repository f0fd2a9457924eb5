//! The chart in the release archive.

use super::cli::{self, template, template_of_chart};
use crate::support::run;
use pintle_tests::{Directory, xtask};

#[tokio::test]
async fn chart_needs_no_other_directory_of_the_archive() {
    if !cli::is_installed().await || !crate::deployment::can_package().await {
        return;
    }

    let directory = Directory::new();
    let output = directory.path().to_str().unwrap();
    // A small program, since compressing the server takes seconds.
    run(xtask(), &["package", "--binary", "/bin/true", "--output", output]).await.assert_success();
    let unpack =
        r#"cd "$0" && tar --extract --strip-components=1 --file pintle-*-linux-*.tar.gz && rm -r deploy"#;
    run("sh", &["-c", unpack, output]).await.assert_success();

    let flags = ["--set=monitoring.rules.enabled=true,monitoring.dashboard.enabled=true"];
    let archived = template_of_chart(&directory.path().join("helm/pintle"), &flags).await;
    assert_eq!(archived, template(&flags).await);
}
