//! SKELETON

/// Inject faults into API servers and their storage cluster under load, and check the guarantees of the Kubernetes API
#[derive(Debug, clap::Args)]
pub(crate) struct Args {}

/// Runs the test, and prints its report.
pub(crate) fn main(_args: &Args) -> std::process::ExitCode {
    std::process::ExitCode::FAILURE
}
