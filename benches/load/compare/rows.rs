//! The rows of the comparison. Those of single kinds of request are in `reads` and `writes`.

use super::args::CompareArgs;
use super::operation::Operation;
use super::{reads, writes};
use crate::encoding::Encoding;
use crate::fanout::{self, By, Fanout};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};

/// Duration of a row with a fixed rate at the scale 1.
pub(super) const SECONDS: f64 = 10.0;
/// Padding that gives an event 1.5 KB.
const EVENT_PADDING: usize = 900;
/// Number of connections that watchers share.
const SHARED_CONNECTIONS: usize = 12;
/// Number of watches on a connection that fails over: about those of a kubelet.
const FAILOVER_WATCHES: usize = 10;

#[derive(Clone, Copy, Debug)]
pub(super) struct Row {
    /// Its value in `--rows`, and its key in JSON.
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) kind: Kind,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    Events(fn(&CompareArgs) -> Fanout),
    Requests(Operation),
    Cluster,
    Failover,
}

/// What a row sends for one line of the results.
#[derive(Clone, Debug)]
pub(super) enum Load {
    Events(Fanout),
    /// With the requests per second; `None` for as many as the clients can send.
    Requests(Operation, Option<u32>),
    Cluster,
}

const EVENTS: [Row; 2] = [
    Row {
        name: "events",
        title: "event, shared connections",
        kind: Kind::Events(|args| events(args, SHARED_CONNECTIONS, 30.0)),
    },
    Row {
        name: "single-events",
        title: "event, a connection each",
        kind: Kind::Events(|args| events(args, args.watchers, 15.0)),
    },
];

/// Kills an API server with all watchers, and resumes them on the others. It runs once, at the end.
pub(super) const FAILOVER: Row =
    Row { name: "failover", title: "resume all watches after a kill", kind: Kind::Failover };

/// These rows run only if they are named. The busy events need a core for the clients alone, and the other rows are for
/// certain shapes.
const OPTIONAL: [Row; 4] = [
    Row {
        name: "busy-events",
        title: "event, 1,000 writes a second",
        kind: Kind::Events(|args| events(args, SHARED_CONNECTIONS, 1000.0)),
    },
    writes::TWO_RESOURCES,
    Row { name: "cluster", title: "request of a simulated cluster", kind: Kind::Cluster },
    FAILOVER,
];

impl Row {
    pub(super) const fn requests(name: &'static str, title: &'static str, operation: Operation) -> Row {
        Row { name, title, kind: Kind::Requests(operation) }
    }

    pub(super) fn defaults() -> Vec<Row> {
        [&EVENTS, writes::ROWS, reads::ROWS].concat()
    }

    /// Reads the name of a row, and lists all rows in the help.
    pub(super) fn parser() -> impl TypedValueParser<Value = Row> {
        let all = || Row::defaults().into_iter().chain(OPTIONAL);
        let names = PossibleValuesParser::new(all().map(|row| PossibleValue::new(row.name).help(row.title)));
        names.map(move |name| all().find(|row| row.name == name).expect("clap accepts only these names"))
    }

    pub(super) fn is_list(self) -> bool {
        matches!(self.kind, Kind::Requests(operation) if operation.is_list)
    }

    /// One for each line of the results. The failover can't be repeated, and has none.
    pub(super) fn loads(self, args: &CompareArgs) -> Vec<Load> {
        match self.kind {
            Kind::Events(fanout) => vec![Load::Events(fanout(args))],
            Kind::Cluster => vec![Load::Cluster],
            Kind::Failover => Vec::new(),
            Kind::Requests(operation) if args.rate.is_some() && operation.is_small() => {
                vec![Load::Requests(operation, None), Load::Requests(operation, args.rate)]
            }
            Kind::Requests(operation) => vec![Load::Requests(operation, None)],
        }
    }
}

impl PartialEq for Row {
    fn eq(&self, other: &Row) -> bool {
        self.name == other.name
    }
}

/// Watchers of one object each, and one write to each object.
pub(super) fn failover(args: &CompareArgs) -> Fanout {
    let events = events(args, args.watchers.div_ceil(FAILOVER_WATCHES), 1024.0);
    let seconds = events.objects as f64 / events.rate;
    Fanout { all_watchers: 0, narrow_watchers: args.watchers, seconds, ..events }
}

fn events(args: &CompareArgs, connections: usize, rate: f64) -> Fanout {
    // Even the smallest scale has one write.
    let seconds = f64::max(SECONDS * args.scale, 1.5 / rate);

    Fanout {
        all_watchers: args.watchers,
        narrow_watchers: 0,
        by: By::Name,
        connections: connections.min(args.watchers),
        objects: fanout::WRITES_MAX,
        rate,
        seconds,
        size: EVENT_PADDING,
        stuck: 0,
        slow: 0,
        slow_bytes: 0,
        encoding: Encoding::Json,
    }
}
