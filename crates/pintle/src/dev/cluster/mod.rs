//! `pintle dev --nodes 3 --apiservers 2`: a cluster of processes on one machine, to try out failures.
//!
//! ```text
//! plan (stored ports) --commands--> supervise: one task per process --events--> the terminal
//!                                                                           '---> rows <-- faults <-- control
//!                                            network: one relay per link <-------'
//! ```
//! A process that ends unexpectedly is restarted after a few seconds. All processes end with this one, even if it is
//! killed.

mod commands;
mod control;
mod faults;
mod network;
mod plan;
mod process;
mod relay;
mod roles;
mod second_storage;
mod table;

pub(super) use control::send;
pub(crate) use control::{Control, without_start_flags};
pub(super) use plan::PLAN_FILE;

use super::data_dir::in_use_failure;
use super::greeting::{self, quoted};
use super::{DEFAULT_DATA_DIR, DevArgs, Prepared, archive, reachable};
use crate::server;
use commands::StorageCredentials;
use faults::Faults;
use network::Network;
use pintle_command::clock;
use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_command::pki::Renewal;
use pintle_command::runtime;
use pintle_command::signals::Signals;
use plan::{ClusterSize, Plan};
use process::{Event, ProcessSpec, last_lines, supervise};
use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use table::{Kind, Row, State, Table};
use time::OffsetDateTime;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// Capacity of the channel of process events.
const EVENTS: usize = 64;
/// Timeout for processes of an earlier, killed `pintle dev` to end.
const PREVIOUS_END_MAX: Duration = Duration::from_secs(30);
/// Interval at which these processes are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts all processes, supervises them until shutdown, and stops them in order.
///
/// # Errors
/// The error that prevented the start.
pub(super) fn run(prepared: &Prepared<'_>, (members, apiservers): (usize, usize)) -> Result<(), Failure> {
    let Prepared { args, directory, .. } = prepared;
    let home = directory.cluster();
    let size = ClusterSize { members, has_second_storage: args.second_storage, apiservers, port: args.port };
    let plan = Plan::load_or_create(&home, size)?;
    let storage = StorageCredentials::load_or_create(&directory.pki(), Renewal::IfNeeded, clock::now())?;
    let setup = Setup { args, home, plan, storage };

    runtime::block_on_multi_thread(async {
        let mut signals = Signals::new()?;
        let mut processes = Processes::default();
        let rows = watch::Sender::new(setup.rows());
        // It outlives the processes, which need each other while they stop.
        let mut network = Network::new(rows.subscribe());
        let outcome = tokio::select! {
            outcome = setup.run(prepared, &rows, &mut network, &mut processes) => outcome,
            () = signals.next() => Ok(()),
        };

        rows.send_modify(|rows| rows.iter_mut().for_each(|row| row.fault = None));
        processes.stop(&mut signals).await;
        outcome
    })
}

/// Renews all certificates of a storage cluster in the directory `pki`, if there is one.
///
/// # Errors
/// If a file can't be written.
pub(super) fn renew_certificates(pki: &Path, now: OffsetDateTime) -> Result<(), Failure> {
    if StorageCredentials::exist(pki) {
        StorageCredentials::load_or_create(pki, Renewal::All, now)?;
    }
    Ok(())
}

/// Configuration of the cluster.
struct Setup<'a> {
    args: &'a DevArgs,
    home: PathBuf,
    plan: Plan,
    storage: StorageCredentials,
}

impl Setup<'_> {
    /// Starts all processes, and then prints their events and executes commands until it is dropped.
    ///
    /// # Errors
    /// The error that prevented the start.
    async fn run(
        &self,
        prepared: &Prepared<'_>,
        rows: &watch::Sender<Vec<Row>>,
        network: &mut Network,
        processes: &mut Processes,
    ) -> Result<(), Failure> {
        wait_for_previous_processes(&self.home, &self.plan, self.args.port).await?;
        let listener = control::listen(&self.home)?;
        let faults = Faults::new(&self.home, rows, self.storage.tls()?)?;

        let members = commands::storage(&self.home, &self.plan, &self.storage, self.args.v, network)?;
        let apiservers = commands::apiservers(prepared, &self.home, &self.plan, &self.storage, network)?;
        let first_apiserver = members.len();
        let count = members.len() + apiservers.len();

        let (sender, events) = mpsc::channel(EVENTS);
        let mut terminal = Terminal {
            logs: members.iter().chain(&apiservers).map(|spec| spec.log.clone()).collect(),
            rows,
            faults: &faults,
            events,
        };

        errln!("starting the storage members");
        processes.storage.start(members, 0, &sender);
        terminal.until_all_serve(0..first_apiserver).await?;
        second_storage::move_objects(&self.plan, &self.storage).await?;

        let archive = prepared.archive(&prepared.directory.archive(true))?;
        if archive.is_some() {
            let storage = Arc::new(self.storage.connect(&self.plan.members)?);
            let stop = processes.archiver.stop.clone();
            processes.archiver.supervisors.spawn(archive::run(archive, storage, stop));
        }

        errln!("starting the API servers");
        processes.apiservers.start(apiservers, first_apiserver, &sender);
        terminal.until_all_serve(first_apiserver..count).await?;

        let kubeconfig = prepared.complete(&self.contexts()).await?;
        let details = prepared.greeting_details(&commands::audit_log(&self.home, "apiserver-*"));
        let version = super::served_version(&kubeconfig).await?;
        let table = Table { rows: rows.borrow().clone(), version, data_dir_flag: self.data_dir_flag() };
        greeting::print(&table.greeting(&kubeconfig, &details, &self.home, &self.control()));

        tokio::select! {
            () = terminal.print_events() => Ok(()),
            failure = control::serve(listener, async |command| faults.execute(command).await) => Err(failure),
            failure = network.failure() => Err(failure),
        }
    }

    /// In the order of the commands of the processes.
    fn rows(&self) -> Vec<Row> {
        let members = |kind, members: &[plan::MemberPorts], name: fn(usize) -> String| -> Vec<Row> {
            let row = |(index, url)| Row::new(name(index), kind, url, Some(self.home.join(name(index))));
            commands::endpoints(members).into_iter().enumerate().map(row).collect()
        };
        let apiserver = |(name, address)| Row::new(name, Kind::ApiServer, format!("https://{address}"), None);

        let mut rows = members(Kind::Member, &self.plan.members, commands::member_name);
        rows.extend(members(Kind::SecondMember, &self.plan.second_members, second_storage::member_name));
        rows.extend(self.contexts().into_iter().map(apiserver));
        rows
    }

    fn data_dir_flag(&self) -> String {
        if self.args.data_dir == Path::new(DEFAULT_DATA_DIR) {
            return String::new();
        }
        format!(" --data-dir={}", quoted(&self.args.data_dir.display().to_string()))
    }

    /// Address of an API server, as seen from this machine.
    fn address(&self, port: u16) -> SocketAddr {
        SocketAddr::new(reachable(self.args.bind_address), port)
    }

    /// Names and addresses of the API servers.
    fn contexts(&self) -> Vec<(String, SocketAddr)> {
        let ports = self.plan.apiservers.iter().enumerate();
        ports.map(|(at, port)| (commands::apiserver_name(at), self.address(*port))).collect()
    }

    /// Connection flags for `pintle ctl`.
    fn control(&self) -> String {
        let path = |path: &Path| quoted(&path.display().to_string());
        format!(
            "--endpoints={} --cacert={} --cert={} --key={}",
            commands::endpoints(&self.plan.members).join(","),
            path(&self.storage.authority),
            path(&self.storage.client.certificate),
            path(&self.storage.client.key),
        )
    }
}

/// All processes of the cluster.
#[derive(Default)]
struct Processes {
    storage: ProcessGroup,
    /// A task of this process.
    archiver: ProcessGroup,
    apiservers: ProcessGroup,
}

impl Processes {
    /// Stops the API servers, then the storage members. A signal kills all at once.
    async fn stop(&mut self, signals: &mut Signals) {
        errln!("stopping the API servers, then the storage members; another signal kills all processes");
        let in_order = async {
            // Open requests of API servers need the storage.
            self.apiservers.stop().await;
            self.archiver.stop().await;
            self.storage.stop().await;
        };

        tokio::select! {
            () = in_order => return,
            () = signals.next() => {}
        }

        self.apiservers.supervisors.shutdown().await;
        self.storage.supervisors.shutdown().await;
    }
}

/// Processes that are started and stopped together.
#[derive(Default)]
struct ProcessGroup {
    stop: CancellationToken,
    supervisors: JoinSet<()>,
}

impl ProcessGroup {
    /// Starts the processes, with indexes from `from` on.
    fn start(&mut self, specs: Vec<ProcessSpec>, from: usize, events: &mpsc::Sender<(usize, Event)>) {
        for (at, spec) in specs.into_iter().enumerate() {
            self.supervisors.spawn(supervise(spec, from + at, events.clone(), self.stop.clone()));
        }
    }

    /// Stops all processes at the same time, and waits for their end.
    async fn stop(&mut self) {
        self.stop.cancel();
        while self.supervisors.join_next().await.is_some() {}
    }
}

/// Output about the processes, whose events it also enters in their rows.
struct Terminal<'a> {
    logs: Vec<PathBuf>,
    rows: &'a watch::Sender<Vec<Row>>,
    faults: &'a Faults<'a>,
    events: mpsc::Receiver<(usize, Event)>,
}

impl Terminal<'_> {
    /// Waits until the processes in this range are ready.
    ///
    /// # Errors
    /// If one of them ends before: a restart would fail with the same error.
    async fn until_all_serve(&mut self, indexes: std::ops::Range<usize>) -> Result<(), Failure> {
        let mut waiting: Vec<usize> = indexes.collect();
        while !waiting.is_empty() {
            let Some((index, event)) = self.events.recv().await else { return Ok(()) };
            let row = self.enter(index, &event);
            let name = &row.name;
            match event {
                // Printed to standard error, because the first line of standard output must be the export command.
                event if !waiting.contains(&index) => errln!("{}", self.report(&row, event)),
                Event::Started(_) => {}
                Event::Ready(after) => {
                    waiting.retain(|waiting| *waiting != index);
                    errln!("  {name} is ready after {}", seconds(after));
                }
                Event::Ended { how, .. } => {
                    let output = last_lines(&self.logs[index]);
                    let log = self.logs[index].display();
                    let text = format!("{name} can't start: {how}\n{output}help: its log is {log}");
                    return Err(Failure::Other(text));
                }
            }
        }
        Ok(())
    }

    /// Prints events until the channel is closed.
    async fn print_events(&mut self) {
        while let Some((index, event)) = self.events.recv().await {
            let row = self.enter(index, &event);
            greeting::print(&format!("{}\n", self.report(&row, event)));
        }
    }

    /// Updates the row of a process, and returns it as it was before.
    fn enter(&self, index: usize, event: &Event) -> Row {
        let before = self.rows.borrow()[index].clone();
        self.rows.send_modify(|rows| match (event, &mut rows[index]) {
            (Event::Started(pid), row) => (row.pid, row.state) = (*pid, State::Starting),
            (Event::Ready(_), row) => row.state = State::Ready,
            (Event::Ended { .. }, row) => row.end(),
        });
        before
    }

    /// Formats an event of a process that has been ready before. Its end and its return go to the log of faults.
    fn report(&self, before: &Row, event: Event) -> String {
        let Row { name, pid, .. } = before;
        match event {
            Event::Started(pid) => format!("{name} was restarted with PID {pid}"),
            Event::Ready(after) => {
                self.faults.record(&format!("{name} is ready again"));
                format!("{name} is ready again, {} after its end", seconds(after))
            }
            Event::Ended { how, again } => {
                // `pintle dev kill` has recorded its own fault.
                if before.state != State::Ended {
                    self.faults.record(&format!("{name} ended: {how}"));
                }
                format!("{name} (PID {pid}) ended: {how}; it will be restarted in {}", seconds(again))
            }
        }
    }
}

/// Waits until the ports and directories of the cluster are free: the processes of a killed `pintle dev` need
/// some time to end.
///
/// # Errors
/// If one of them stays in use.
async fn wait_for_previous_processes(home: &Path, plan: &Plan, port: u16) -> Result<(), Failure> {
    let started = Instant::now();
    let mut is_reported = false;
    loop {
        let main = (0..plan.members.len()).map(commands::member_name);
        let second = (0..plan.second_members.len()).map(second_storage::member_name);
        let taken = plan.ports().find(|port| !plan::is_free(*port));
        let locked = main.chain(second).map(|name| home.join(name)).find(|directory| is_locked(directory));
        if taken.is_none() && locked.is_none() {
            return Ok(());
        }

        // Without an earlier start, the port is most likely used by another program.
        let timeout = if locked.is_none() && !was_started(home) { Duration::ZERO } else { PREVIOUS_END_MAX };
        if started.elapsed() >= timeout {
            return Err(match taken {
                Some(taken) => in_use(plan, taken, port),
                None => in_use_failure(locked.as_deref().unwrap_or(home)),
            });
        }

        if !is_reported {
            errln!("waiting for the processes of the previous start to end");
            is_reported = true;
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn in_use(plan: &Plan, taken: u16, port: u16) -> Failure {
    let address = SocketAddr::from(([127, 0, 0, 1], taken));
    let error = std::io::Error::from(std::io::ErrorKind::AddrInUse);
    if port != 0 && plan.apiservers.contains(&taken) {
        return server::listen_failure(address, &error, "--port");
    }

    let help = "the cluster in this directory needs that port: stop the program that uses it, or choose \
                another directory with --data-dir";
    Failure::with_help(format!("can't listen on {address}: {error}"), help)
}

/// Whether the cluster was started before.
fn was_started(home: &Path) -> bool {
    home.join(commands::member_name(0)).exists()
}

/// Whether a process has locked the data directory of a member.
fn is_locked(directory: &Path) -> bool {
    File::open(directory.join("lock")).is_ok_and(|lock| lock.try_lock().is_err())
}

fn seconds(duration: Duration) -> String {
    format!("{:.1} s", duration.as_secs_f64())
}
