//! The rows of a view. The accounts of all servers become rates, and are grouped and sorted.

use super::args::{Choice, Column, Field, View};
use super::cluster::Data;
use pintle_flowcontrol::accounts::{Account, Counts};
use pintle_reports::top::{ClientsReport, NamespaceUsage, ObjectUsage, ResourceUsage};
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

/// A row that can be sorted.
pub(super) trait Row {
    /// Its value in a column; `None` if it has no such column, or the value is unknown.
    fn number(&self, column: Column) -> Option<f64>;
}

impl Rows {
    pub(super) fn new(data: &Data, choice: &Choice) -> Rows {
        let storage = match data {
            Data::Clients(reports) => return Rows::Clients(ranked(clients(reports, choice), choice)),
            Data::Storage(storage) => storage,
        };
        match choice.view {
            View::Clients | View::Resources => Rows::Resources(ranked(storage.resources.clone(), choice)),
            View::Namespaces => Rows::Namespaces(ranked(storage.namespaces.items.clone(), choice)),
            View::Largest => Rows::Objects(ranked(storage.largest.items.clone(), choice)),
            View::Written => Rows::Objects(ranked(storage.written.items.clone(), choice)),
        }
    }
}

/// The rows to show, the highest value first. The default column of the view decides between equal values.
fn ranked<T: Row>(mut rows: Vec<T>, choice: &Choice) -> Vec<T> {
    let value = |row: &T, column| row.number(column).unwrap_or_default();
    let chosen = choice.sort_column();
    if chosen.counts_failures() {
        rows.retain(|row| value(row, chosen) > 0.0);
    }

    for column in [choice.view.columns()[0], chosen] {
        rows.sort_by(|a, b| value(b, column).total_cmp(&value(a, column)));
    }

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

    groups.into_iter().map(|(group, load)| ClientRow { group, load }).collect()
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
}

impl Row for ClientRow {
    fn number(&self, column: Column) -> Option<f64> {
        let load = &self.load;
        match column {
            Column::Cpu => Some(load.cpu_cores),
            Column::Requests => Some(load.requests_per_second),
            Column::Bytes => Some(load.bytes_per_second),
            Column::Events => Some(load.events_per_second),
            Column::Watches => Some(load.watches as f64),
            Column::Rejected => Some(load.rejected as f64),
            Column::Denied => Some(load.denied as f64),
            Column::Size | Column::Objects | Column::Writes => None,
        }
    }
}

impl Row for ResourceUsage {
    fn number(&self, column: Column) -> Option<f64> {
        match column {
            Column::Size => self.bytes.map(|bytes| bytes as f64),
            Column::Objects => self.objects.map(|objects| objects as f64),
            Column::Writes => Some(self.writes as f64),
            _ => None,
        }
    }
}

impl Row for NamespaceUsage {
    fn number(&self, column: Column) -> Option<f64> {
        match column {
            Column::Size => Some(self.bytes as f64),
            Column::Objects => Some(self.objects as f64),
            _ => None,
        }
    }
}

impl Row for ObjectUsage {
    fn number(&self, column: Column) -> Option<f64> {
        match column {
            Column::Size => Some(self.bytes as f64),
            Column::Writes => Some(self.writes as f64),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;
    use pintle_reports::top::{Ranked, StorageReport};

    /// One field of each row that these arguments show.
    fn column(data: &Data, arguments: &str, field: &str) -> Vec<String> {
        let json = serde_json::to_vec(&Rows::new(data, &Choice::parse(arguments))).unwrap();
        let rows = parse(&json).unwrap();
        rows.items_at(&[]).iter().map(|row| row.text_at(&[field]).to_owned()).collect()
    }

    #[test]
    fn resources_are_sorted_before_the_limit() {
        let usage = |resource: &str, objects, bytes, writes| ResourceUsage {
            resource: resource.to_owned(),
            objects,
            bytes,
            writes,
        };
        let resources = vec![
            usage("secrets", Some(1), Some(900), 0),
            usage("leases", Some(5), Some(500), 7),
            usage("events", None, None, 9),
        ];
        let data = Data::Storage(StorageReport { resources, ..StorageReport::default() });

        assert_eq!(column(&data, "resources", "resource"), ["secrets", "leases", "events"]);
        assert_eq!(column(&data, "resources --sort objects", "resource"), ["leases", "secrets", "events"]);
        assert_eq!(column(&data, "resources --sort writes --limit 2", "resource"), ["events", "leases"]);
    }

    #[test]
    fn namespaces_and_objects_are_sorted_by_their_columns() {
        let namespace = |name: &str, objects, bytes| NamespaceUsage {
            namespace: name.to_owned(),
            objects,
            bytes,
            ..NamespaceUsage::default()
        };
        let object = |name: &str, bytes, writes| ObjectUsage {
            name: name.to_owned(),
            bytes,
            writes,
            ..ObjectUsage::default()
        };
        let namespaces =
            Ranked { items: vec![namespace("large", 1, 90), namespace("full", 9, 10)], hidden: 0 };
        let objects = Ranked { items: vec![object("large", 90, 1), object("busy", 10, 9)], hidden: 0 };
        let storage =
            StorageReport { resources: Vec::new(), namespaces, largest: objects.clone(), written: objects };
        let data = Data::Storage(storage);

        assert_eq!(column(&data, "namespaces --sort objects", "namespace"), ["full", "large"]);
        assert_eq!(column(&data, "largest --sort writes", "name"), ["busy", "large"]);
        assert_eq!(column(&data, "written", "name"), ["busy", "large"]);
        assert_eq!(column(&data, "written --sort size", "name"), ["large", "busy"]);
    }

    #[test]
    fn columns_of_failures_hide_clients_without_any() {
        let account = |user: &str, counts| Account {
            user: user.to_owned(),
            agent: String::new(),
            verb: String::new(),
            resource: String::new(),
            counts,
        };
        let accounts = vec![
            account("alice", Counts { cpu_nanoseconds: 9, ..Counts::default() }),
            account("bob", Counts { denied: 1, ..Counts::default() }),
        ];
        let data = Data::Clients(vec![ClientsReport { seconds: 1.0, accounts, ..ClientsReport::default() }]);

        assert_eq!(column(&data, "--sort watches", "user"), ["alice", "bob"]);
        assert_eq!(column(&data, "--sort denied", "user"), ["bob"]);
        assert!(column(&data, "--sort rejected", "user").is_empty());
    }
}
