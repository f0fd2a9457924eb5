//! The CPU time and memory of the servers' processes. A process that ends is an incident, and a new one with the same
//! command line continues its figures.

use super::Meter;
use crate::failure::Failure;
use pintle_benches::usage;
use serde::Serialize;
use std::io;
use std::path::Path;
use std::time::Duration;

/// What one server has used in a measurement.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ProcessUsage {
    pub(crate) name: String,
    /// At the start.
    pub(crate) pid: u32,
    pub(crate) cores: f64,
    /// The number of cores that it may run on.
    pub(crate) allowed_cores: u32,
    pub(crate) peak_resident_bytes: u64,
}

/// Resources of one process, or the sum of several.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Used {
    pub(crate) cpu: Duration,
    /// Resident memory, in bytes.
    pub(crate) resident: u64,
}

/// A server's process and its restarts. It is identified once, before the setup, so all measurements of a run can follow it.
#[derive(Clone, Debug)]
pub(crate) struct ServerProcess {
    /// The ID that it had then.
    pub(crate) pid: u32,
    command: Vec<String>,
    allowed_cores: u32,
    /// The processes that had this command line then. None of them is a restart.
    twins: Vec<u32>,
}

/// A process during a measurement.
#[derive(Debug)]
pub(super) struct Process {
    usage: ProcessUsage,
    server: ServerProcess,
    state: State,
    /// Since the start of the measurement.
    pub(super) cpu: Duration,
    pub(super) resident: u64,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// `cpu` is the process's own counter at the last sample.
    Alive {
        pid: u32,
        cpu: Duration,
        is_paused: bool,
    },
    Ended,
}

impl ServerProcess {
    /// Fails if one of the processes does not exist.
    pub(crate) fn identify_all(pids: &[u32]) -> Result<Vec<ServerProcess>, Failure> {
        let identify = |pid| {
            let command = usage::command_line(pid)?;
            let twins = Vec::from_iter(usage::pids().filter(|pid| has_command(*pid, &command)));
            Ok(ServerProcess { pid, command, allowed_cores: usage::allowed_cores(pid)?, twins })
        };
        pids.iter().map(|&pid| identify(pid).map_err(|error| unreadable(pid, &error))).collect()
    }

    /// The IDs that the processes had when they were identified.
    pub(crate) fn pids(processes: &[ServerProcess]) -> Vec<u32> {
        processes.iter().map(|process| process.pid).collect()
    }

    /// The ID of the process or of its restart; `None` while it is down.
    fn current_pid(&self) -> Option<u32> {
        let restarts = usage::pids().filter(|pid| !self.twins.contains(pid));
        std::iter::once(self.pid).chain(restarts).find(|pid| has_command(*pid, &self.command))
    }
}

impl Process {
    pub(super) fn follow(server: &ServerProcess) -> Process {
        let running = server.current_pid().and_then(|pid| Some((pid, Used::of(pid).ok()?)));
        let (pid, state, resident) = match running {
            Some((pid, Used { cpu, resident })) => {
                (pid, State::Alive { pid, cpu, is_paused: false }, resident)
            }
            None => (server.pid, State::Ended, 0),
        };

        let usage = ProcessUsage {
            name: name(&server.command),
            pid,
            cores: 0.0,
            allowed_cores: server.allowed_cores,
            peak_resident_bytes: resident,
        };
        Process { usage, server: server.clone(), state, cpu: Duration::ZERO, resident }
    }

    /// Returns the CPU time since the last sample, and the current memory.
    pub(super) fn sample(&mut self, meter: &Meter) -> Used {
        let incident = |what: &str| meter.incident(format!("{} {what}", self.usage.name));
        if let State::Ended = self.state
            && let Some(pid) = self.server.current_pid()
        {
            incident("restarted");
            self.state = State::Alive { pid, cpu: Duration::ZERO, is_paused: false };
        }

        let mut used = Used::default();
        if let State::Alive { pid, cpu, is_paused: was_paused } = self.state {
            self.state = match (Used::of(pid), usage::is_paused(pid)) {
                (Ok(now), Ok(is_paused)) if has_command(pid, &self.server.command) => {
                    if is_paused != was_paused {
                        incident(if is_paused { "paused" } else { "resumed" });
                    }
                    used = Used { cpu: now.cpu.saturating_sub(cpu), ..now };
                    State::Alive { pid, cpu: now.cpu, is_paused }
                }
                _ => {
                    incident("ended");
                    State::Ended
                }
            };
        }

        self.cpu += used.cpu;
        self.resident = used.resident;
        self.usage.peak_resident_bytes = self.usage.peak_resident_bytes.max(used.resident);
        used
    }

    pub(super) fn usage(&self, seconds: f64) -> ProcessUsage {
        ProcessUsage { cores: self.cpu.as_secs_f64() / seconds, ..self.usage.clone() }
    }
}

/// A process that has ended has no command line, even while its parent has not waited for it.
fn has_command(pid: u32, command: &[String]) -> bool {
    usage::command_line(pid).is_ok_and(|own| own == command)
}

/// The program, with the name of a member, the port of an API server, or its subcommand.
fn name(command: &[String]) -> String {
    let program = command.first().and_then(|path| Path::new(path).file_name()).unwrap_or_default().display();
    match (usage::flag(command, "--name"), usage::flag(command, "--secure-port")) {
        (Some(name), _) => format!("{program} {name}"),
        (None, Some(port)) => format!("{program} :{port}"),
        (None, None) => {
            match command.get(1).filter(|word| word.bytes().all(|byte| byte.is_ascii_lowercase())) {
                Some(subcommand) => format!("{program} {subcommand}"),
                None => program.to_string(),
            }
        }
    }
}

impl Used {
    fn of(pid: u32) -> io::Result<Used> {
        Ok(Used { cpu: usage::cpu(pid)?, resident: usage::memory(pid)?.resident })
    }
}

/// The sum of the processes; `None` if there are none. It fails if one has ended.
pub(crate) fn used(pids: &[u32]) -> Result<Option<Used>, Failure> {
    let mut sum = Used::default();
    for &pid in pids {
        let used = Used::of(pid).map_err(|error| unreadable(pid, &error))?;
        sum = Used { cpu: sum.cpu + used.cpu, resident: sum.resident + used.resident };
    }
    Ok((!pids.is_empty()).then_some(sum))
}

fn unreadable(pid: u32, error: &io::Error) -> Failure {
    Failure::Wrong(format!(
        "cannot measure process {pid}: {error}\nhelp: set --pid to the server's process ID"
    ))
}

/// CPU time of each process since it had the time in `before`.
pub(crate) fn cpu_since(pids: &[u32], before: &[Duration]) -> io::Result<Vec<Duration>> {
    pids.iter().zip(before).map(|(pid, before)| Ok(usage::cpu(*pid)?.saturating_sub(*before))).collect()
}

/// CPU time of each process.
pub(crate) fn cpu_times(pids: &[u32]) -> io::Result<Vec<Duration>> {
    pids.iter().copied().map(usage::cpu).collect()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use pintle_testkit::eventually;
    use std::process::Command;

    #[tokio::test]
    async fn process_that_ran_before_is_no_restart() {
        let mut children = [(); 2].map(|()| Command::new("sleep").arg("987.654").spawn().unwrap());
        let command = ["sleep".to_owned(), "987.654".to_owned()];
        eventually!(children.iter().all(|child| has_command(child.id(), &command))).await;
        let meter = Meter::new();
        let mut process = Process::follow(&ServerProcess::identify_all(&[children[0].id()]).unwrap()[0]);

        for child in &mut children {
            child.kill().unwrap();
            child.wait().unwrap();
            process.sample(&meter);
            process.sample(&meter);
        }
        let incidents = Vec::from_iter(meter.incidents(meter.started).into_iter().map(|it| it.what));
        assert_eq!(incidents, ["sleep ended"]);
    }

    #[tokio::test]
    async fn later_measurement_follows_a_process_that_was_killed_before_it() {
        let command = ["sleep".to_owned(), "876.543".to_owned()];
        let start = || Command::new(&command[0]).arg(&command[1]).spawn().unwrap();
        let mut first = start();
        eventually!(has_command(first.id(), &command)).await;
        let servers = ServerProcess::identify_all(&[first.id()]).unwrap();
        first.kill().unwrap();
        first.wait().unwrap();
        assert!(matches!(Process::follow(&servers[0]).state, State::Ended));

        let mut second = start();
        eventually!(has_command(second.id(), &command)).await;
        let followed = Process::follow(&servers[0]);
        second.kill().unwrap();
        second.wait().unwrap();
        assert!(matches!(followed.state, State::Alive { pid, .. } if pid == second.id()));
    }
}
