//! Executes the commands of [`Control`] on the processes, and records each fault in `faults.log`.
//!
//! `pintle-chaos verify` marks each new line of that file on its timeline.

use super::control::{Control, Reply};
use super::process::signal;
use super::roles;
use super::table::{self, Fault, Kind, Role, Row, State};
use crate::dev::greeting;
use pintle_command::failure::Failure;
use pintle_storage::dial::MemberTls;
use rustix::process::Signal;
use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

const FAULT_LOG: &str = "faults.log";
/// Time for which a command waits until a process has the role of its target.
const ROLE_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The faults of a running cluster.
pub(super) struct Faults<'a> {
    rows: &'a watch::Sender<Vec<Row>>,
    tls: Arc<MemberTls>,
    log: File,
}

impl<'a> Faults<'a> {
    /// Begins an empty log in the directory `home`.
    ///
    /// # Errors
    /// If it can't be written.
    pub(super) fn new(
        home: &Path,
        rows: &'a watch::Sender<Vec<Row>>,
        tls: MemberTls,
    ) -> Result<Faults<'a>, Failure> {
        let path = home.join(FAULT_LOG);
        // Users may append their own faults.
        let log = File::create(&path).and_then(|_| File::options().append(true).open(&path));
        let log =
            log.map_err(|error| Failure::file(&path, &error, "choose a writable directory with --data-dir"))?;
        Ok(Faults { rows, tls: Arc::new(tls), log })
    }

    /// Appends a line to the log.
    pub(super) fn record(&self, text: &str) {
        if let Err(error) = (&self.log).write_all(format!("{text}\n").as_bytes()) {
            tracing::warn!(%error, "a fault can't be written to {FAULT_LOG}");
        }
    }

    pub(super) async fn execute(&self, command: Control) -> Reply {
        let done = match command {
            Control::Status => {
                let roles = self.roles().await;
                return Ok(table::status(&self.rows.borrow(), &roles));
            }
            Control::Kill { target } => vec![self.kill(&target).await?],
            Control::Pause { target } => vec![self.inject(Fault::Paused, &target).await?],
            Control::Cut { target } => vec![self.inject(Fault::Cut, &target).await?],
            Control::Resume { target } => self.resume(target.as_deref())?,
        };
        if done.is_empty() {
            return Ok("nothing to resume: `pintle dev status` shows what is paused or cut off\n".to_owned());
        }

        done.iter().for_each(|line| self.record(line));
        let text = done.join("\n") + "\n";
        greeting::print(&text);
        Ok(text)
    }

    async fn kill(&self, target: &str) -> Reply {
        let (index, role) = self.find(target).await?;
        self.change(index, |row| {
            send(row, Signal::KILL)?;
            row.end();
            Ok(describe("killed", row, role))
        })
    }

    async fn inject(&self, fault: Fault, target: &str) -> Reply {
        let (index, role) = self.find(target).await?;
        self.change(index, |row| {
            if let Some((earlier, _)) = row.fault {
                return Err(format!("{0} is {earlier}\nhelp: run `pintle dev resume {0}` first", row.name));
            }
            if fault == Fault::Paused {
                send(row, Signal::STOP)?;
            }
            row.fault = Some((fault, role));
            Ok(describe(&fault.to_string(), row, role))
        })
    }

    fn resume(&self, target: Option<&str>) -> Result<Vec<String>, String> {
        let role = target.and_then(Role::named);
        let named = target.filter(|_| role.is_none()).map(|name| self.index_of(name)).transpose()?;

        let mut done = Vec::new();
        for (index, row) in self.snapshot().iter().enumerate() {
            let Some((fault, had)) = row.fault else { continue };
            if target.is_none() || named == Some(index) || (role.is_some() && had == role) {
                done.push(self.change(index, |row| {
                    if fault == Fault::Paused {
                        send(row, Signal::CONT)?;
                    }
                    row.fault = None;
                    Ok(format!("resumed {}", row.name))
                })?);
            }
        }
        Ok(done)
    }

    /// The index of the process that a target means, and its role.
    async fn find(&self, target: &str) -> Result<(usize, Option<Role>), String> {
        let Some(role) = Role::named(target) else {
            let index = self.index_of(target)?;
            return Ok((index, self.roles().await[index]));
        };
        let members = self.rows.borrow().iter().filter(|row| row.kind == Kind::Member).count();
        if role == Role::Follower && members == 1 {
            return Err("one storage member has no follower\nhelp: start the cluster with --nodes 3 --reset"
                .to_owned());
        }

        let deadline = Instant::now() + ROLE_TIMEOUT;
        loop {
            let roles = self.roles().await;
            if let Some(index) = roles::find(role, &self.rows.borrow(), &roles) {
                return Ok((index, Some(role)));
            }
            if Instant::now() > deadline {
                let status = table::status(&self.rows.borrow(), &roles);
                return Err(format!(
                    "there is no healthy {role}:\n{status}help: name a process, or run `pintle dev resume`"
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn index_of(&self, name: &str) -> Result<usize, String> {
        let rows = self.rows.borrow();
        rows.iter().position(|row| row.name == name).ok_or_else(|| {
            let names = Vec::from_iter(rows.iter().map(|row| row.name.as_str())).join(", ");
            format!("unknown target {name:?}\nhelp: use leader, follower, apiserver, {names}")
        })
    }

    async fn roles(&self) -> Vec<Option<Role>> {
        roles::current(&self.snapshot(), &self.tls).await
    }

    fn snapshot(&self) -> Vec<Row> {
        self.rows.borrow().clone()
    }

    /// Changes a row, which the relays then follow.
    fn change(&self, index: usize, change: impl FnOnce(&mut Row) -> Reply) -> Reply {
        let mut row = self.rows.borrow()[index].clone();
        let text = change(&mut row)?;
        self.rows.send_modify(|rows| rows[index] = row);
        Ok(text)
    }
}

fn send(row: &Row, which: Signal) -> Result<(), String> {
    // Its ID may belong to another process by now.
    if row.state == State::Ended {
        return Err(format!("{} is not running\nhelp: wait for its restart", row.name));
    }
    signal(row.pid, which).map_err(|error| format!("can't send a signal to {}: {error}", row.name))
}

/// Such as `killed storage-2, the leader`.
fn describe(action: &str, row: &Row, role: Option<Role>) -> String {
    let role = match role {
        Some(Role::Leader) => ", the leader",
        Some(Role::Follower) => ", a follower",
        Some(Role::ApiServer) | None => "",
    };
    format!("{action} {}{role}", row.name)
}
