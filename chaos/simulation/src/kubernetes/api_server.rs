//! The host of one API server: starts, stops and kills its process, and accepts its connections.

use super::machine::Machine;
use super::members::MemberConnector;
use crate::network::{Address, CLIENTS, Socket, Sockets};
use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use pintle_apiserver::{ShutdownSignals, StartError, run_without_port};
use pintle_config::Config;
use pintle_handlers::RequestHandler;
use pintle_telemetry::Exporter;
use pintle_transport::{ServeOptions, serve_connection};
use std::cell::Cell;
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Address of the first API server.
pub(super) const FIRST_ADDRESS: Address = 100;
/// Most connections that wait to be accepted.
const BACKLOG: usize = 128;
/// Time for the last responses of a shutdown, as on a real port.
const LINGER: Duration = Duration::from_secs(2);

/// The port of an API server.
#[derive(Clone, Debug)]
pub(super) struct Port {
    address: Address,
    sockets: Sockets,
    backlog: Arc<Mutex<Option<mpsc::Sender<Socket>>>>,
}

impl Port {
    pub(super) fn new(address: Address, sockets: Sockets) -> Port {
        Port { address, sockets, backlog: Arc::default() }
    }

    /// Connects a client; `None` if nobody listens.
    pub(super) fn connect(&self) -> Option<Socket> {
        let backlog = self.backlog.lock().clone()?;
        let permit = backlog.try_reserve().ok()?;

        let pair = self.sockets.open(CLIENTS, self.address);
        permit.send(pair.server);
        Some(pair.client)
    }

    /// Serves connections until the shutdown, like `pintle_transport::serve` without TLS.
    pub(super) async fn serve(self, options: ServeOptions, handler: RequestHandler) {
        let (backlog, mut accepted) = mpsc::channel(BACKLOG);
        *self.backlog.lock() = Some(backlog);

        let phases = &options.phases;
        let mut connections = JoinSet::new();
        while let Some(Some(socket)) = phases.close_port.run_until_cancelled(accepted.recv()).await {
            let options = options.clone();
            let handler = handler.clone();
            let client = SocketAddr::from((Ipv4Addr::new(192, 0, 2, 200), 50_000));
            connections.spawn(async move {
                serve_connection(&options, handler, socket, true, client, Arc::default()).await;
            });

            // A finished task keeps its memory until it is joined.
            while connections.try_join_next().is_some() {}
        }
        drop(accepted);

        tokio::select! {
            () = async { while connections.join_next().await.is_some() {} } => {}
            () = phases.close.cancelled().then(|()| sleep(LINGER)) => {}
        }
    }
}

/// The host of one API server. All times are those of the network.
pub(super) struct ApiServer {
    pub(super) address: Address,
    pub(super) port: Port,
    pub(super) members: MemberConnector,
    /// How far its wall clock is ahead, in microseconds.
    pub(super) clock_offset: i64,
    /// Its process does not run before this time.
    pub(super) paused_until: u64,
    /// Time at which it starts again if it has no process.
    pub(super) restart_at: u64,
    /// Time until which a fault excuses it from making progress.
    pub(super) disturbed_until: u64,
    pub(super) config: Config,
    process: Option<Process>,
}

struct Process {
    /// The future of the server, which is not `Send`. The set polls it only when it was woken.
    main: FuturesUnordered<LocalBoxFuture<'static, Result<(), StartError>>>,
    machine: Machine,
    stopping: ShutdownSignals,
    has_been_ready: Rc<Cell<bool>>,
}

impl ApiServer {
    /// A host whose server does not start until `restart_at` is set.
    pub(super) fn new(config: Config, members: MemberConnector) -> ApiServer {
        let address = members.from;
        ApiServer {
            address,
            port: Port::new(address, members.sockets.clone()),
            members,
            clock_offset: 0,
            paused_until: 0,
            restart_at: u64::MAX,
            disturbed_until: 0,
            config,
            process: None,
        }
    }

    /// Whether it has a process that is not shutting down.
    pub(super) fn is_running(&self) -> bool {
        self.process.as_ref().is_some_and(|process| !process.stopping.begun.is_cancelled())
    }

    pub(super) fn has_been_ready(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.has_been_ready.get())
    }

    /// Starts or runs the process. Returns a violation if it has ended by itself.
    pub(super) fn step(&mut self, now: u64, receivers: &[Address]) -> Option<String> {
        let Some(process) = &mut self.process else {
            if now >= self.restart_at {
                self.start(now);
            }
            return None;
        };
        if now < self.paused_until || !process.machine.is_due(now, receivers) {
            return None;
        }

        let ended = process.machine.run(now, self.clock_offset, process.main.next()).flatten()?;
        let was_stopped = !self.is_running();
        self.kill();
        match ended {
            Ok(()) if was_stopped => None,
            Ok(()) => Some(format!("API server {} stopped by itself", self.address)),
            Err(error) => Some(format!("API server {} failed to start: {error}", self.address)),
        }
    }

    /// Begins a graceful shutdown.
    pub(super) fn shut_down(&self) {
        if let Some(process) = &self.process {
            process.stopping.announced.cancel();
            process.stopping.begun.cancel();
        }
    }

    /// Ends the process at once. What it has written still arrives.
    pub(super) fn kill(&mut self) {
        let Some(Process { main, machine, .. }) = self.process.take() else { return };
        self.members.net.note(format_args!("{} ends", self.address));
        self.paused_until = 0;

        // Destructors may spawn tasks. Those never run.
        let entered = machine.handle().enter();
        drop(main);
        drop(entered);
    }

    fn start(&mut self, now: u64) {
        self.members.net.note(format_args!("{} starts", self.address));
        self.disturbed_until = self.disturbed_until.max(now);

        let stopping = ShutdownSignals::default();
        let has_been_ready = Rc::new(Cell::new(false));
        let main = self.main(stopping.clone(), Rc::clone(&has_been_ready));
        self.process = Some(Process {
            main: [main].into_iter().collect(),
            machine: Machine::new(self.address, now),
            stopping,
            has_been_ready,
        });
    }

    fn main(
        &self,
        stopping: ShutdownSignals,
        has_been_ready: Rc<Cell<bool>>,
    ) -> LocalBoxFuture<'static, Result<(), StartError>> {
        let config = self.config.clone();
        let members = self.members.clone();
        let port = self.port.clone();

        Box::pin(async move {
            let storage = Arc::new(members.client(&config.storage_prefix));
            let serve = |options, handler| port.clone().serve(options, handler).boxed_local();
            let ready = Box::new(|_: SocketAddr| {
                members.net.note(format_args!("{} is ready", members.from));
                has_been_ready.set(true);
            });
            run_without_port(config, storage, Exporter::new([]), &serve, ready, stopping).await
        })
    }
}
