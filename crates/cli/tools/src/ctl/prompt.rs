//! Questions to the user. They go to standard error, and the answers come from standard input.

use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::print_to_stderr;
use std::io::{self, IsTerminal};

/// Reads a line, without its end.
pub(super) fn line() -> Result<String, Failure> {
    let line = io::stdin().lines().next().transpose().map_err(unreadable)?;
    Ok(line.unwrap_or_default())
}

/// Asks for a password, which a terminal does not show.
pub(super) fn password(question: &str) -> Result<String, Failure> {
    if !io::stdin().is_terminal() {
        return line();
    }
    print_to_stderr(question);
    console::Term::stderr().read_secure_line().map_err(unreadable)
}

/// Says what is about to happen to `name`. Unless `is_confirmed`, the user has to type that name.
pub(super) fn confirm(plan: &str, name: &str, is_confirmed: bool) -> Result<(), Failure> {
    errln!("{plan}");
    if !is_confirmed {
        print_to_stderr(&format!("Type {name} to go on: "));
        if line()?.trim() != name {
            return Err(failed("not confirmed; nothing was changed\nhelp: --yes skips the question"));
        }
    }
    Ok(())
}

fn unreadable(source: io::Error) -> Failure {
    Failure::System { what: "can't read standard input", source }
}
