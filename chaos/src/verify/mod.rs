//! SKELETON

/// Check the guarantees of the Kubernetes API on any cluster, while you inject faults
#[derive(Debug, clap::Args)]
pub(crate) struct Args {}

/// Runs the test, and prints its report.
pub(crate) fn main(_args: &Args) -> std::process::ExitCode {
    std::process::ExitCode::FAILURE
}
