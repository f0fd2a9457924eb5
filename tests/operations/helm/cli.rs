//! Runs the real Helm: `$HELM`, or the one in `$PATH`.

use crate::support::program_in;
use pintle_meta::{Object, Value};
use pintle_schema::yaml;
use pintle_tests::program::{self, ProgramOutput};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

/// Time limit for one command.
const COMMAND_MAX: Duration = Duration::from_secs(120);

/// Directory of the chart.
pub(crate) fn chart() -> PathBuf {
    pintle_skip::repository().join("helm/pintle")
}

/// Flag of Helm for values that turn on every optional part, except those that need CRDs.
pub(crate) const ALL_VALUES: &str =
    concat!("--values=", env!("CARGO_MANIFEST_DIR"), "/operations/helm/all-values.yaml");

/// Whether Helm is installed; prints `SKIPPED` when it is not.
pub(crate) async fn is_installed() -> bool {
    let is_installed = command(&["version"]).output().await.is_ok_and(|output| output.status.success());
    if !is_installed {
        pintle_tests::skip("install Helm, or set HELM");
    }
    is_installed
}

/// Command with these arguments, without the settings of the user.
pub(crate) fn command(words: &[&str]) -> Command {
    let home = std::env::temp_dir().join("pintle-tests-helm");
    let mut command = Command::new(program_in("HELM", "helm"));
    command.args(words);
    for variable in ["HELM_CACHE_HOME", "HELM_CONFIG_HOME", "HELM_DATA_HOME"] {
        command.env(variable, &home);
    }
    command
}

/// Runs a command with these arguments.
pub(crate) async fn run(words: &[&str]) -> ProgramOutput {
    program::run(command(words), "", COMMAND_MAX).await
}

/// Renders the chart as the release `pintle` in the namespace `default`, and returns its objects.
pub(crate) async fn template(flags: &[&str]) -> Vec<Value> {
    template_of_chart(&chart(), flags).await
}

/// Like `template`, for a copy of the chart.
pub(crate) async fn template_of_chart(chart: &Path, flags: &[&str]) -> Vec<Value> {
    let ended = run(&[&["template", "pintle", chart.to_str().unwrap()], flags].concat()).await;
    assert_eq!(ended.code, Some(0), "{flags:?}: {}", ended.stderr);
    objects(&ended.stdout)
}

/// Objects of a YAML stream.
fn objects(stream: &str) -> Vec<Value> {
    let documents = stream.split("\n---").map(|text| yaml::parse(text.as_bytes()).unwrap());
    let objects = documents.map(|document| {
        assert_eq!(document.duplicates, Vec::<String>::new());
        document.value
    });
    objects.filter(|value| !value.is_null()).collect()
}

/// The object of this kind and name.
#[track_caller]
pub(crate) fn find<'a>(objects: &'a [Value], kind: &str, name: &str) -> &'a Value {
    let found = objects.iter().find(|object| object.kind() == kind && object.name() == name);
    found.unwrap_or_else(|| panic!("there is no {kind} {name}"))
}
