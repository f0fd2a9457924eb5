//! Runs other programs with a time limit.

use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

/// Exit status and output of a program.
#[derive(Clone, Debug)]
pub struct ProgramOutput {
    /// Exit status; `None` when a signal ended the program.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl ProgramOutput {
    /// Asserts success, and returns standard output.
    #[track_caller]
    pub fn assert_success(self) -> String {
        assert_eq!(self.code, Some(0), "{self:#?}");
        self.stdout
    }

    /// Asserts exit status 1, and that standard error contains this part.
    #[track_caller]
    pub fn assert_failure(&self, part: &str) {
        assert_eq!(self.code, Some(1), "{self:#?}");
        assert!(self.stderr.contains(part), "no {part:?} in {self:#?}");
    }
}

/// Runs a program with this standard input; kills it and panics when it takes longer than `limit`.
pub async fn run(mut command: Command, input: &str, limit: Duration) -> ProgramOutput {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));

    let mut stdin = child.stdin.take().unwrap();
    let write_input = async {
        // The program may have closed its standard input.
        let _ = stdin.write_all(input.as_bytes()).await;
        drop(stdin);
    };
    // Both at once: a program may fill the pipe of its output before it reads its input.
    let ended = async { tokio::join!(write_input, child.wait_with_output()).1.unwrap() };
    let output = timeout(limit, ended).await.unwrap_or_else(|_| panic!("{command:?} timed out"));

    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    ProgramOutput { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// Time limit for the next line of output.
const LINE_MAX: Duration = Duration::from_secs(60);

/// Long-running program; killed on drop.
#[derive(Debug)]
pub struct RunningProgram {
    _child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl RunningProgram {
    /// Starts a program without standard input.
    pub fn start(mut command: Command) -> RunningProgram {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        RunningProgram { _child: child, lines }
    }

    /// Next line of standard output.
    pub async fn line(&mut self) -> String {
        let line = timeout(LINE_MAX, self.lines.next_line()).await.expect("a line in time");
        line.unwrap().expect("the program is still running")
    }
}

/// Whether a program is installed: runs it with `--version`.
pub fn exists(program: &str) -> bool {
    let mut command = std::process::Command::new(program);
    command.arg("--version").stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.status().is_ok_and(|status| status.success())
}
