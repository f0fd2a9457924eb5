//! A host: namespaces, cgroups and a root directory of its own, in which bash scripts run.

use crate::Fallible;
use crate::files::{self, Files};
use pintle_tests::program::{self, ProgramOutput, RunningProgram};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Time limit for a script. It is above those of kubeadm and migrate.sh, whose errors tell more.
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(660);
/// Time for which [`Host::until`] repeats a script.
const RETRY_TIMEOUT: Duration = Duration::from_secs(240);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Name of the host that starts first and ends last.
pub(crate) const GATEWAY: &str = "gateway";

/// Running host. On drop, it is removed with all its processes and files.
pub(crate) struct Host {
    pub(crate) name: String,
    /// ID of its first process on the machine.
    pid: u32,
    /// All scripts, with their output.
    transcript: File,
    /// `host.sh`.
    supervisor: Child,
}

impl Host {
    /// Starts a host, whose only network device is the loopback.
    pub(crate) fn boot(name: &str, files: &Files) -> Fallible<Host> {
        let logs = files::logs().join(name);
        fs::create_dir_all(&logs)?;
        let transcript = File::create(logs.join("commands.log"))?;

        let mut supervisor = Command::new(files::script("host.sh"))
            .arg(files::host(name))
            .env("DEBIAN", &files.debian)
            .env("KUBERNETES", &files.kubernetes)
            .env("PINTLE", &files.pintle)
            .env("REPOSITORY", pintle_skip::repository())
            .env("LOGS", &logs)
            .env("SHARED", files::shared())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(logs.join("host.log"))?)
            // Ctrl-C must not interrupt the removal of the host.
            .process_group(0)
            .spawn()?;

        let first_line = BufReader::new(supervisor.stdout.take().unwrap()).lines().next();
        let Some(Ok(pid)) = first_line else {
            supervisor.wait()?;
            let errors = fs::read_to_string(logs.join("host.log"))?;
            let help = "root must be able to create namespaces, cgroups and overlay mounts; in most containers it can't";
            return Err(format!("the host {name} did not start:\n{errors}help: {help}").into());
        };
        Ok(Host { name: name.to_owned(), pid: pid.parse()?, transcript, supervisor })
    }

    /// Connects `eth0` of another host to a device of this one, which gets the name of that host.
    pub(crate) async fn connect(&self, other: &Host) {
        // The hosts can't see each other's processes, so this only enters the network and the files.
        let mut nsenter = tokio::process::Command::new("nsenter");
        nsenter.args(["--target", &self.pid.to_string(), "--net", "--mount"]);
        nsenter.args(["/usr/bin/ip", "link", "add", &other.name, "type", "veth"]);
        nsenter.args(["peer", "name", "eth0", "netns", &other.pid.to_string()]);

        program::run(nsenter, "", SCRIPT_TIMEOUT).await.assert_success();
    }

    /// Runs a script whose commands must all succeed. Returns its output without the last line break.
    pub(crate) async fn run(&self, script: &str) -> String {
        self.output(script, &self.try_run(script).await)
    }

    /// Like [`Host::run`], but repeats the script until it succeeds.
    pub(crate) async fn until(&self, script: &str) -> String {
        let deadline = Instant::now() + RETRY_TIMEOUT;
        loop {
            let ended = self.try_run(script).await;
            if ended.code == Some(0) || Instant::now() > deadline {
                return self.output(script, &ended);
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Runs a script that may fail.
    pub(crate) async fn try_run(&self, script: &str) -> ProgramOutput {
        writeln!(&self.transcript, "{:.0} $ {script}", jiff::Timestamp::now()).unwrap();
        let ended = program::run(self.bash(script), "", SCRIPT_TIMEOUT).await;
        writeln!(&self.transcript, "{}{}", ended.stdout, ended.stderr).unwrap();
        ended
    }

    /// Starts a script that may run as long as the host.
    pub(crate) fn follow(&self, script: &str) -> RunningProgram {
        let mut bash = self.bash(script);
        bash.stderr(self.transcript.try_clone().unwrap());
        RunningProgram::start(bash)
    }

    /// Starts systemd, and puts `pintle` on the path, as a download would.
    pub(crate) async fn start_systemd(&self) {
        self.run("start-systemd; ln --force --symbolic /opt/pintle/pintle /usr/local/bin/pintle").await;
        self.until("systemctl daemon-reload").await;
    }

    pub(crate) async fn write(&self, path: &str, text: &str) {
        self.run(&format!("cat >{path} <<'END_OF_FILE'\n{text}\nEND_OF_FILE")).await;
    }

    fn bash(&self, script: &str) -> tokio::process::Command {
        let mut command = enter(&self.name);
        command.args(["bash", "-euo", "pipefail", "-c", script]);
        // Otherwise, Ctrl-C would look like a failed test.
        command.process_group(0);
        command.into()
    }

    fn output(&self, script: &str, ended: &ProgramOutput) -> String {
        let ProgramOutput { code, stdout, stderr } = ended;
        assert!(*code == Some(0), "failed on {}:\n$ {script}\n{stdout}{stderr}", self.name);
        stdout.trim_end().to_owned()
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // `wait` closes the standard input, upon which the script removes the host.
        if !self.supervisor.wait().is_ok_and(|status| status.success()) {
            let log = files::logs().join(&self.name).join("host.log");
            eprintln!("warning: the host {} was not removed; see {}", self.name, log.display());
        }
    }
}

/// Command that runs its arguments on a host.
pub(crate) fn enter(name: &str) -> Command {
    let mut command = Command::new(files::script("enter.sh"));
    command.arg(files::host(name));
    command
}

/// Fails if hosts can't run here.
pub(crate) fn check_machine() -> Fallible<()> {
    if !Path::new("/sys/fs/cgroup/memory/tasks").exists() {
        let help = "use a virtual machine that boots with systemd.unified_cgroup_hierarchy=0";
        return Err(format!("the nodes need Linux with cgroup v1\nhelp: {help}").into());
    }
    if fs::metadata("/proc/self")?.uid() != 0 {
        let help = r#"run `sudo --preserve-env env "PATH=$PATH" cargo cluster`"#;
        return Err(format!("only root can create the nodes\nhelp: {help}").into());
    }
    Ok(())
}
