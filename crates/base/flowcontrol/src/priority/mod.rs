//! API Priority and Fairness: which FlowSchema a request matches, and when it gets a seat of its level.
//!
//! ```text
//! classify (matching, flow_table) > permit > Seats -+-> one of the level's own seats
//!                                                   +-> dispatcher > a borrowed seat | queue_set | rejection
//! ```

mod dispatcher;
mod flow_table;
mod level;
mod matching;
mod permit;
mod queue_set;
mod schema;
mod snapshot;
mod specs;
#[cfg(test)]
mod tests;
mod ticket;

pub use matching::{NonResourceRule, ResourceRule, Rule, Subject};
pub use permit::{Classified, Permit, StreamedResponse};
pub use queue_set::ESTIMATED_SEAT_TIME;
pub use schema::Schema;
pub use snapshot::{LevelSnapshot, RequestSnapshot};
pub use specs::{CATCH_ALL, Distinguisher, EXEMPT, LevelSpec, Limits, Queuing, SchemaSpec};
pub use ticket::Details;
pub(crate) use ticket::{SeatAccount, Ticket};

use crate::RequestUsage;
use crate::operation::Operation;
use flow_table::{FlowKey, FlowTable, Shards};
use parking_lot::{Mutex, RwLock};
use permit::Need;
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, OnceLock};
use ticket::{Seats, State};
use tokio::sync::Notify;
use tokio::time::Instant;

/// Flow control of one server.
#[derive(Debug)]
pub struct FlowControl {
    mode: Mode,
    /// In the order of matching. All shards have the same.
    schemas: Shards<RwLock<Arc<[Arc<Schema>]>>>,
    flows: FlowTable,
    seats: Arc<Seats>,
    /// Read-only and mutating requests in flight, in [`Mode::MaxInFlight`].
    reads: Arc<AtomicU32>,
    writes: Arc<AtomicU32>,
}

/// How concurrency is limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// By priority levels, which share this many seats.
    PriorityAndFairness(u32),
    /// By two plain limits; 0 for none. Each user is a flow.
    MaxInFlight {
        /// Limit of read-only requests.
        reads: u32,
        /// Limit of mutating requests.
        writes: u32,
    },
}

/// What flow control needs to know of a request.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// Name of the user, after impersonation.
    pub user: &'a str,
    /// Groups of the user.
    pub groups: &'a [String],
    /// Verb.
    pub verb: &'a str,
    /// Path.
    pub path: &'a str,
    /// Whether the path is that of a resource.
    pub is_resource: bool,
    /// API group.
    pub group: &'a str,
    /// Plural of the resource.
    pub resource: &'a str,
    /// Subresource, or "".
    pub subresource: &'a str,
    /// Namespace, or "".
    pub namespace: &'a str,
    /// Whether it changes nothing.
    pub is_read: bool,
    /// Whether it is a watch or a stream.
    pub is_long_running: bool,
}

impl FlowControl {
    /// Flow control with only the mandatory FlowSchemas and levels.
    pub fn new(mode: Mode) -> FlowControl {
        let seats = match mode {
            Mode::PriorityAndFairness(seats) => seats,
            Mode::MaxInFlight { .. } => 0,
        };
        let control = FlowControl {
            mode,
            schemas: Shards::default(),
            flows: FlowTable::default(),
            seats: Arc::new(Seats::new(seats)),
            reads: Arc::default(),
            writes: Arc::default(),
        };

        control.configure(Vec::new(), Vec::new());
        control
    }

    /// Whether FlowSchemas and levels have an effect.
    pub fn has_levels(&self) -> bool {
        matches!(self.mode, Mode::PriorityAndFairness(_))
    }

    /// Replaces all levels and FlowSchemas. Requests that have arrived stay at their level.
    pub fn configure(&self, mut levels: Vec<LevelSpec>, mut schemas: Vec<SchemaSpec>) {
        specs::complete(&mut levels, &mut schemas);

        // The lock is held until all shards have the new FlowSchemas, so that two calls can't mix their results.
        let mut dispatcher = self.seats.dispatcher.lock();
        dispatcher.configure(&levels, Instant::now());

        let activate = |spec: SchemaSpec| {
            let level_spec = levels.iter().find(|level| level.name == spec.level);
            let level_spec = level_spec.expect("FlowSchemas without a level have been removed");
            let level = Arc::clone(&dispatcher.levels[&spec.level].level);
            Arc::new(Schema::new(spec, level_spec, level, Arc::clone(&self.seats)))
        };
        let schemas: Arc<[Arc<Schema>]> = schemas.into_iter().map(activate).collect();

        for shard in self.schemas.iter() {
            *shard.write() = Arc::clone(&schemas);
        }
    }

    /// Sets the flow of a request in its `usage`.
    pub fn classify<'a>(
        &'a self,
        request: &Request<'_>,
        details: Details,
        usage: &'a RequestUsage,
    ) -> Classified<'a> {
        usage.operation.get_or_init(|| Operation::of(request));

        let need = match self.mode {
            Mode::PriorityAndFairness(_) => self.classify_by_schema(request, details, usage),
            Mode::MaxInFlight { reads, .. } if request.is_read => {
                self.classify_by_user(request, usage, &self.reads, reads)
            }
            Mode::MaxInFlight { writes, .. } => self.classify_by_user(request, usage, &self.writes, writes),
        };
        Classified { usage, need }
    }

    /// Upstream: filters.priorityAndFairnessHandler.Handle
    fn classify_by_schema<'a>(
        &self,
        request: &Request<'_>,
        details: Details,
        usage: &'a RequestUsage,
    ) -> Need<'a> {
        let now = Instant::now();
        let schema = self.first_match(request);
        let key = FlowKey {
            schema: &schema.spec.name,
            level: &schema.level.name,
            distinguisher: schema.distinguisher(request),
            is_exempt: schema.level.is_exempt,
        };
        let flow = usage.flow.get_or_init(|| self.flows.get(key, schema.shares, now));

        // As in kube-apiserver, a watch needs a seat to start, and other long-running requests need none.
        let is_watch = request.verb == "watch";
        if request.is_long_running && !is_watch {
            return Need::Nothing;
        }

        let ticket = Arc::new(Ticket {
            schema,
            flow: Arc::clone(flow),
            user: request.user.to_owned(),
            details,
            is_watch,
            arrived: now,
            started: OnceLock::new(),
            dispatched: Notify::new(),
            state: Mutex::new(State::Idle),
        });
        Need::Seat(usage.ticket.get_or_init(|| ticket))
    }

    /// `catch-all` also gets the users who are in neither of its groups.
    fn first_match(&self, request: &Request<'_>) -> Arc<Schema> {
        let schemas = self.schemas.of(request.user).read();
        let matched = schemas.iter().find(|schema| schema.matches(request));
        let matched = matched.or_else(|| schemas.iter().find(|schema| schema.spec.name == CATCH_ALL));
        Arc::clone(matched.expect("`catch-all` is added if it is missing"))
    }

    /// Upstream: filters.WithMaxInFlightLimit
    fn classify_by_user<'a>(
        &self,
        request: &Request<'_>,
        usage: &RequestUsage,
        count: &'a Arc<AtomicU32>,
        limit: u32,
    ) -> Need<'a> {
        let is_exempt = request.groups.iter().any(|group| group == specs::MASTERS);
        let key = FlowKey { schema: "", level: "", distinguisher: request.user, is_exempt };
        usage.flow.get_or_init(|| self.flows.get(key, 1, Instant::now()));

        if request.is_long_running || is_exempt || limit == 0 {
            return Need::Nothing;
        }
        Need::InFlight { count, limit }
    }
}

impl RequestUsage {
    /// FlowSchema that the request has matched; `None` if it needs no seat, or has ended before its classification.
    pub fn schema(&self) -> Option<&Schema> {
        self.ticket.get().map(|ticket| &*ticket.schema)
    }
}
