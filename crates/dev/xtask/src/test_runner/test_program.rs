//! The programs that cargo builds from the tests, and their execution.

use crate::failure::Failure;
use crate::file;
use crate::program;
use pintle_meta::Value;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// One test program: the unit tests of a crate, or one of its integration tests.
#[derive(Debug)]
pub(super) struct TestProgram {
    /// Its main file, which serves as its name: `tests/api/main.rs`.
    pub(super) source: String,
    executable: PathBuf,
    /// Directory of its package, in which it runs.
    package: PathBuf,
}

/// A test program that has ended.
#[derive(Debug)]
pub(super) struct Finished {
    pub(super) name: String,
    /// Standard output and standard error.
    pub(super) output: String,
    pub(super) has_passed: bool,
}

/// Builds all test programs. `cargo_test` is the command that would also run them.
pub(super) fn build(mut cargo_test: Command) -> Result<Vec<TestProgram>, Failure> {
    cargo_test.args(["--no-run", "--message-format=json-render-diagnostics"]).stderr(Stdio::inherit());
    let messages = program::printed(&mut cargo_test)?;

    let mut programs = Vec::new();
    for line in messages.lines() {
        let message = pintle_meta::value::parse(line.as_bytes());
        let message = message.map_err(|error| program::failure(&cargo_test, error))?;
        programs.extend(TestProgram::from_message(&message));
    }
    Ok(programs)
}

impl TestProgram {
    /// The test program that a message of cargo announces, if there is one.
    fn from_message(message: &Value) -> Option<TestProgram> {
        let executable = message["executable"].as_str()?;
        let is_test = message["profile"]["test"].as_bool() == Some(true);
        if !is_test {
            return None;
        }

        let source = Path::new(message.text_at(&["target", "src_path"]));
        let source = source.strip_prefix(pintle_skip::repository()).unwrap_or(source);
        Some(TestProgram {
            source: source.display().to_string(),
            executable: executable.into(),
            package: Path::new(message.text_at(&["manifest_path"])).parent()?.to_owned(),
        })
    }

    /// Names of all its tests.
    pub(super) fn list(&self) -> Result<Vec<String>, Failure> {
        let listed = program::printed(self.command().arg("--list"))?;
        let names = listed.lines().filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    }

    /// The command that runs exactly these tests.
    pub(super) fn command_for(&self, names: &[String]) -> Command {
        let mut command = self.command();
        // The test harness of a stable Rust reports the time of each test only with this variable.
        command.env("RUSTC_BOOTSTRAP", "1").args(["-Zunstable-options", "--report-time"]);
        command.arg("--exact").args(names);
        command
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command.current_dir(&self.package).env("CARGO_MANIFEST_DIR", &self.package);
        command
    }
}

/// The output goes to a file in `target/debug/test-logs`, where it shows which test hangs. A pipe could also be kept
/// open by a process that a test leaves behind. `on_line` gets each line soon after it is printed.
pub(super) fn run_with_log(
    name: &str,
    command: &mut Command,
    on_line: impl Fn(&str),
) -> Result<Finished, Failure> {
    let path = program::built("test-logs")?.join(format!("{}.log", name.replace(['/', ' '], "-")));
    file::write(&path, "")?;
    let open = || File::options().append(true).open(&path).map_err(|error| Failure::file(&path, error));

    command.stdin(Stdio::null()).stdout(open()?).stderr(open()?);
    let child = command.spawn().map_err(|error| Failure::file(Path::new(name), error))?;
    let status = follow_log(child, &path, on_line).map_err(|error| Failure::file(&path, error))?;

    let output = String::from_utf8_lossy(&file::read(&path)?).into_owned();
    Ok(Finished { name: name.to_owned(), output, has_passed: status.success() })
}

/// Reads the growing log of a process until that process has ended.
fn follow_log(mut child: Child, path: &Path, on_line: impl Fn(&str)) -> io::Result<ExitStatus> {
    let mut log = BufReader::new(File::open(path)?);
    let mut line = Vec::new();
    loop {
        // The status comes first, so that the last lines are read after the end.
        let status = child.try_wait()?;
        while log.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            on_line(String::from_utf8_lossy(&line).trim_end());
            line.clear();
        }

        match status {
            Some(status) => return Ok(status),
            None => std::thread::sleep(Duration::from_millis(100)),
        }
    }
}

impl Finished {
    /// The output of the failed tests, with the logs of their servers. After a crash, it is the whole output.
    pub(super) fn failures(&self) -> &str {
        self.output.split_once("\nfailures:\n").map_or(&self.output, |(_, failures)| failures)
    }
}
