//! The program `pintle`. It parses the command line and starts servers or administration commands.
//!
//! ```text
//! cli --> dev (certificates, kubeconfig) --+
//!     \-> apiserver <-- flags, options ----+--> server --> backend
//!     \-> storage
//!     \-> preflight, envtest
//!     \-> ctl, init, install, history, top and other tools    in `pintle-tools`
//! ```
#![deny(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "they panic on a closed pipe: use `pintle_command::terminal`"
)]

mod apiserver;
mod backend;
mod child;
mod cli;
mod dev;
mod envtest;
mod faults;
mod flags;
mod log_filter;
mod log_output;
mod log_streams;
mod logging;
mod options;
mod preflight;
mod restart;
mod server;
mod shutdown;
mod span_export;
mod storage;
mod stored_values;
mod suggestion;
mod systemd;
mod telemetry;
mod umask;
mod version;

use cli::CliCommand;
use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_command::terminal;
use pintle_tools::{
    ctl, encryption, history, init, install, kubeconfig, restore, revert, top, trace, undelete,
};
use std::process::ExitCode;

pub use dev::in_process::{InProcess, serve_in_process};

/// Runs the command in the arguments of the process. `origin` is the result of `pintle_origin::origin!`.
pub fn main(origin: [&'static str; 3]) -> ExitCode {
    if let Some(status) = ctl::finish_interrupted(&Vec::from_iter(std::env::args_os())) {
        return status;
    }

    version::set_origin(origin);
    let begun = tokio::time::Instant::now();

    let outcome = cli::read(std::env::args_os()).and_then(run);
    log_output::flush();
    restart::if_requested(begun);

    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            errln!("error: {failure}");
            systemd::exit_status(&failure)
        }
    }
}

fn run(command: CliCommand) -> Result<(), Failure> {
    match command {
        CliCommand::Print(text) => terminal::print(&text),
        CliCommand::Dev(args) => dev::run(&args),
        CliCommand::Init(args) => init::run(&args, preflight::errors_of_start),
        CliCommand::Install(args) => install::run(&args),
        CliCommand::Kubeconfig(args) => kubeconfig::run(&args),
        CliCommand::Restore(args) => restore::run(&args),
        CliCommand::Envtest(args) => envtest::run(&args),
        CliCommand::Apiserver(flags) => apiserver::run(&flags),
        CliCommand::Preflight(args) => preflight::run(&args),
        CliCommand::Storage(args) => storage::run(&args),
        CliCommand::Trace(args) => trace::run(&args),
        CliCommand::Ctl(args) => {
            ctl::run(&args, dev::renew_certificates, storage::metrics::start_for_archiver)
        }
        CliCommand::Encryption(args) => encryption::run(&args),
        CliCommand::Top(args) => top::run(&args),
        CliCommand::History(args) => history::run(&args),
        CliCommand::Undelete(args) => undelete::run(&args),
        CliCommand::Revert(args) => revert::run(&args),
        CliCommand::Child(command) => {
            child::watch_parent();
            run(*command)
        }
    }
}
