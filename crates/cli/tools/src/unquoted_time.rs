//! A time whose quotes are missing, as in `--since 2026-12-28 03:00`. The shell splits it, and the command would take its
//! second word for a resource.

use crate::history_client::{Moment, shell_word};
use pintle_command::failure::Failure;

const TIME_FLAGS: [&str; 5] = ["--since", "--until", "--at", "--to", "--to-time"];

/// Checks the words of a command line.
///
/// # Errors
/// If the word after the value of a flag continues that time.
pub fn check(words: &[String]) -> Result<(), Failure> {
    let words = Vec::from_iter(words.iter().flat_map(|word| word.splitn(2, '=')));
    for [flag, value, next] in words.array_windows::<3>() {
        let joined = format!("{value} {next}");
        if TIME_FLAGS.contains(flag) && Moment::parse(&joined).is_ok() {
            return Err(Failure::Usage(format!(
                "a time with spaces needs quotes\nhelp: write {flag} {}",
                shell_word(&joined)
            )));
        }
    }
    Ok(())
}
