//! The rows of a view. The accounts of all servers become rates, and are grouped and sorted.

use super::args::{Choice, Column, Field, View};
use super::cluster::Data;
use pintle_apiserver::top::{ClientsReport, NamespaceUsage, ObjectUsage, ResourceUsage};
use pintle_flowcontrol::accounts::{Account, Counts};
use serde::Serialize;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;

/// Lower bound of the time that a report covers, so that every rate is finite.
const SECONDS_MIN: f64 = 0.001;

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Rows {
    Clients(Vec<ClientRow>),
    Resources(Vec<ResourceUsage>),
    Namespaces(Vec<NamespaceUsage>),
    Objects(Vec<ObjectUsage>),
}

#[derive(Debug, Serialize)]
pub(super) struct ClientRow {
    #[serde(flatten)]
    pub(super) group: Group,
    #[serde(flatten)]
    pub(super) load: Load,
}

/// The fields by which accounts are grouped; `None` for the others.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Group {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) agent: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) verb: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) resource: Option<String>,
}

/// Load of a group on all servers.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Load {
    cpu_cores: f64,
    requests_per_second: f64,
    bytes_per_second: f64,
    events_per_second: f64,
    watches: u64,
    rejected: u64,
    denied: u64,
}

impl Rows {
    pub(super) fn new(data: &Data, choice: &Choice) -> Rows {
        let storage = match data {
            Data::Clients(reports) => return Rows::Clients(first(clients(reports, choice), choice)),
            Data::Storage(storage) => storage,
        };
        match choice.view {
            View::Clients | View::Resources => Rows::Resources(first(storage.resources.clone(), choice)),
            View::Namespaces => Rows::Namespaces(first(storage.namespaces.items.clone(), choice)),
            View::Largest => Rows::Objects(first(storage.largest.items.clone(), choice)),
            View::Written => Rows::Objects(first(storage.written.items.clone(), choice)),
        }
    }
}

fn first<T>(mut rows: Vec<T>, choice: &Choice) -> Vec<T> {
    rows.truncate(choice.limit.map_or(usize::MAX, NonZeroUsize::get));
    rows
}

fn clients(reports: &[ClientsReport], choice: &Choice) -> Vec<ClientRow> {
    let mut groups = BTreeMap::<Group, Load>::new();
    for report in reports {
        for account in &report.accounts {
            groups.entry(Group::of(account, &choice.by)).or_default().add(account.counts, report.seconds);
        }
    }

    let mut rows: Vec<ClientRow> =
        groups.into_iter().map(|(group, load)| ClientRow { group, load }).collect();
    for column in [Column::Cpu, choice.sort] {
        rows.sort_by(|a, b| b.load.get(column).total_cmp(&a.load.get(column)));
    }
    rows
}

impl Group {
    fn of(account: &Account, by: &[Field]) -> Group {
        let field = |field: Field, text: &str| if by.contains(&field) { Some(text.to_owned()) } else { None };
        Group {
            user: field(Field::User, &account.user),
            agent: field(Field::Agent, &account.agent),
            verb: field(Field::Verb, &account.verb),
            resource: field(Field::Resource, &account.resource),
        }
    }

    pub(super) fn get(&self, field: Field) -> Option<&str> {
        match field {
            Field::User => self.user.as_deref(),
            Field::Agent => self.agent.as_deref(),
            Field::Verb => self.verb.as_deref(),
            Field::Resource => self.resource.as_deref(),
        }
    }
}

impl Load {
    /// Each server has its own `seconds`: one may just have started.
    fn add(&mut self, counts: Counts, seconds: f64) {
        let rate = |count: u64| count as f64 / seconds.max(SECONDS_MIN);

        self.cpu_cores += rate(counts.cpu_nanoseconds) / 1e9;
        self.requests_per_second += rate(counts.requests);
        self.bytes_per_second += rate(counts.bytes);
        self.events_per_second += rate(counts.events);
        self.watches = self.watches.saturating_add(counts.watches);
        self.rejected = self.rejected.saturating_add(counts.rejected);
        self.denied = self.denied.saturating_add(counts.denied);
    }

    pub(super) fn get(&self, column: Column) -> f64 {
        match column {
            Column::Cpu => self.cpu_cores,
            Column::Requests => self.requests_per_second,
            Column::Bytes => self.bytes_per_second,
            Column::Events => self.events_per_second,
            Column::Watches => self.watches as f64,
            Column::Rejected => self.rejected as f64,
            Column::Denied => self.denied as f64,
        }
    }
}
