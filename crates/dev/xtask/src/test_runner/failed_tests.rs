//! The names and messages of failed tests, collected from the output of `cargo test`.
//!
//! It prints them after each test program, so they are lost if only the end of a log is kept.

use std::fmt;

const NAMES_MAX: usize = 30;
/// Number of tests whose messages are shown, too.
const MESSAGES_MAX: usize = 5;
const MESSAGE_LINES_MAX: usize = 12;
const LINE_CHARACTERS_MAX: usize = 300;

#[derive(Debug, Default)]
pub(super) struct FailedTests {
    /// The first ones.
    tests: Vec<FailedTest>,
    count: usize,
    /// Whether the next line is output of the last one of `tests`.
    is_in_output: bool,
}

#[derive(Debug)]
struct FailedTest {
    name: String,
    /// The lines from its first panic on; until then, the last lines of its output.
    message: Vec<String>,
    has_panicked: bool,
}

impl FailedTests {
    pub(super) fn read_line(&mut self, line: &str) {
        if let Some(name) = line.strip_prefix("---- ").and_then(|rest| rest.strip_suffix(" stdout ----")) {
            self.count += 1;
            self.is_in_output = self.tests.len() < NAMES_MAX;
            if self.is_in_output {
                let test = FailedTest { name: name.to_owned(), message: Vec::new(), has_panicked: false };
                self.tests.push(test);
            }
        } else if line == "failures:" {
            self.is_in_output = false;
        } else if self.is_in_output
            && let Some(test) = self.tests.last_mut()
        {
            // After a panic, servers print their logs, which would push the message out of sight.
            if test.has_panicked && line.ends_with("log:") {
                self.is_in_output = false;
            } else {
                test.read_line(line);
            }
        }
    }
}

impl FailedTest {
    fn read_line(&mut self, line: &str) {
        if line.is_empty() || line.starts_with("note: run with `RUST_BACKTRACE") {
            return;
        }

        if !self.has_panicked && line.starts_with("thread '") && line.contains(" panicked at ") {
            self.has_panicked = true;
            self.message.clear();
        }
        if self.message.len() == MESSAGE_LINES_MAX {
            if self.has_panicked {
                return;
            }
            self.message.remove(0);
        }
        self.message.push(line.chars().take(LINE_CHARACTERS_MAX).collect());
    }
}

/// Each line follows a line break, so that nothing is printed without a failed test.
impl fmt::Display for FailedTests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, test) in self.tests.iter().enumerate() {
            write!(f, "\nFAILED {}", test.name)?;
            if index < MESSAGES_MAX {
                for line in &test.message {
                    write!(f, "\n    {line}")?;
                }
            }
        }

        if self.count > self.tests.len() {
            write!(f, "\nand {} more", self.count - self.tests.len())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(output: &str) -> String {
        let mut failed = FailedTests::default();
        for line in output.lines() {
            failed.read_line(line);
        }
        failed.to_string()
    }

    #[test]
    fn only_names_and_messages_are_repeated() {
        let output = "test a::panics ... FAILED\n\nfailures:\n\n\
            ---- a::panics stdout ----\nlog of the server\n\n\
            thread 'a::panics' (7) panicked at a.rs:1:2:\nexpected 1\n\
            note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace\n\
            the server's log:\nINFO serving\n\n\
            ---- a::returns stdout ----\nError: Timeout\n\n\
            failures:\n    a::panics\n    a::returns\n\ntest result: FAILED. 0 passed\n\ntest b::passes ... ok\n";

        let expected = "\nFAILED a::panics\n    thread 'a::panics' (7) panicked at a.rs:1:2:\n    expected 1\
            \nFAILED a::returns\n    Error: Timeout";
        assert_eq!(summary(output), expected);
        assert_eq!(summary("test b::passes ... ok\n"), "");
    }

    #[test]
    fn summary_is_bounded() {
        let message = format!("{}\n", "é".repeat(1000)).repeat(100);
        let summary =
            summary(&format!("---- t stdout ----\nthread 't' panicked at t.rs:\n{message}").repeat(40));

        assert_eq!(summary.matches("FAILED t").count(), NAMES_MAX);
        assert_eq!(summary.matches("panicked at").count(), MESSAGES_MAX);
        assert_eq!(
            summary.matches('é').count(),
            MESSAGES_MAX * (MESSAGE_LINES_MAX - 1) * LINE_CHARACTERS_MAX
        );
        assert!(summary.ends_with("\nand 10 more"), "{summary}");
    }
}
