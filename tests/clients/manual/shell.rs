//! The terminal of a reader: one bash, which keeps its variables, directory and jobs from command to command.

use crate::dev::load::install_kubectl;
use pintle_tests::{Directory, pintle};
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

/// Time limit for one command. It is above the timeouts of the server and its clients, whose errors tell more.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(300);

/// Runs each command of the input, which ends with a zero byte, and prints its exit status. If the test is killed, nothing is dropped, but the input
/// ends. Then the shell kills its process group itself.
const LOOP: &str = r#"
trap 'kill -KILL 0' EXIT
while read -r -d '' command; do
    eval "$command" < /dev/null > "$HOME/output" 2>&1
    echo $?
done
"#;

/// Running shell. It leads a process group with its jobs, which is killed on drop. The servers of `pintle dev` have
/// their own groups, and end with their parent.
pub(super) struct Shell {
    process: Child,
    commands: ChildStdin,
    statuses: Lines<BufReader<ChildStdout>>,
    output_file: PathBuf,
}

pub(super) struct Outcome {
    pub(super) status: u8,
    /// Standard output and standard error, mixed as on a terminal.
    pub(super) output: String,
}

impl Shell {
    /// Starts in the root of the repository. Programs in `home/bin` come first, and all files go below `home`.
    pub(super) async fn start(home: &Directory) -> Shell {
        fs::create_dir(home.path().join("bin")).unwrap();
        std::os::unix::fs::symlink(pintle(), home.path().join("bin/pintle")).unwrap();
        install_kubectl(home).await;

        let home = home.path();
        let path = format!("{}/bin:{}", home.display(), std::env::var("PATH").unwrap());

        let mut command = Command::new("bash");
        command.args(["-c", LOOP]);
        command
            .current_dir(pintle_skip::repository())
            .env("PATH", path)
            .env("HOME", home)
            .env("TMPDIR", home);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        let mut process = command.spawn().unwrap();

        let commands = process.stdin.take().unwrap();
        let statuses = BufReader::new(process.stdout.take().unwrap()).lines();
        Shell { process, commands, statuses, output_file: home.join("output") }
    }

    /// A command that ends with `&` returns at once, and must redirect its output.
    pub(super) async fn run(&mut self, command: &str) -> Outcome {
        self.commands.write_all(format!("{command}\0").as_bytes()).await.unwrap();

        let status = timeout(COMMAND_TIMEOUT, self.statuses.next_line()).await;
        let status = status.unwrap_or_else(|_| panic!("timed out: {command}")).unwrap();
        let status = status.unwrap_or_else(|| panic!("the shell has ended: {command}"));

        let output = fs::read(&self.output_file).unwrap();
        Outcome { status: status.parse().unwrap(), output: String::from_utf8_lossy(&output).into_owned() }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // Nothing has waited for the shell, so no other process can have its ID.
        let Some(group) = self.process.id() else { return };
        let kill = format!("kill -KILL -- -{group}");
        // It fails if the group has ended already.
        let _ = std::process::Command::new("bash").args(["-c", &kill]).status();
    }
}
