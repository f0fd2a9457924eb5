//! Counts by key, in bounded memory. Light rows are added to rows that have `(other)` in some fields, so
//! nothing is lost from a sum. Each user has a limited number of rows, and can't push out those of the others.

use super::Account;
use crate::RequestUsage;
use foldhash::{HashMap, HashMapExt};
use serde::{Deserialize, Serialize};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Field of a row that is the sum of several.
const OTHER: &str = "(other)";

/// Number of rows at which a table is trimmed. That leaves less than half, so it is rare.
const ROWS_MAX: usize = 2048;

/// The steps of a trim. They leave at most 600 rows, one more for each of 250 users, and one for all others.
const LIMITS: [Limit; 3] = [
    Limit {
        group: |[user, ..]| [user, "", "", ""],
        groups_max: 250,
        groups_of_user_max: 1,
        sum: |_| [OTHER; 4],
    },
    // A client that varies its user agent is still shown with its verb and resource.
    Limit {
        group: |[user, agent, ..]| [user, agent, "", ""],
        groups_max: usize::MAX,
        groups_of_user_max: 32,
        sum: |[user, _, verb, resource]| [user, OTHER, verb, resource],
    },
    Limit {
        group: |fields| fields,
        groups_max: 600,
        groups_of_user_max: 150,
        sum: |[user, ..]| [user, OTHER, OTHER, OTHER],
    },
];

/// User, user agent, verb and resource.
type Fields<'a> = [&'a str; 4];

/// Limit on the number of groups of rows. The heaviest groups stay.
struct Limit {
    /// The group of a row. It starts with the user.
    group: fn(Fields<'_>) -> Fields<'_>,
    groups_max: usize,
    groups_of_user_max: usize,
    /// The row to which a row is added if its group does not stay.
    sum: fn(Fields<'_>) -> Fields<'_>,
}

/// No result depends on the order of the map.
#[derive(Clone, Debug, Default)]
pub(super) struct Table {
    rows: HashMap<Key, Counts>,
}

impl Table {
    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(super) fn add(&mut self, key: &Key, counts: Counts) {
        self.add_without_limit(key, counts);
        self.trim_if_full();
    }

    pub(super) fn add_all(&mut self, other: &Table) {
        for (key, counts) in &other.rows {
            self.add_without_limit(key, *counts);
        }
        self.trim_if_full();
    }

    /// Reduces the table to its heaviest rows, and sums of the others.
    pub(super) fn trim(&mut self) {
        let mut total = Counts::default();
        for counts in self.rows.values() {
            total.add(*counts);
        }

        for limit in &LIMITS {
            self.enforce(limit, total);
        }
    }

    /// All rows, those with most CPU time first.
    pub(super) fn accounts(&self) -> Vec<Account> {
        let mut rows: Vec<_> = self.rows.iter().map(|(key, counts)| (key.fields(), *counts)).collect();
        rows.sort_unstable_by_key(|(fields, counts)| (std::cmp::Reverse(counts.cpu_nanoseconds), *fields));

        let to_account = |(fields, counts): (Fields<'_>, Counts)| {
            let [user, agent, verb, resource] = fields.map(str::to_owned);
            Account { user, agent, verb, resource, counts }
        };
        rows.into_iter().map(to_account).collect()
    }

    fn add_without_limit(&mut self, key: &Key, counts: Counts) {
        // Not `entry`, which would clone the key for every request.
        if let Some(row) = self.rows.get_mut(key) {
            row.add(counts);
        } else {
            self.rows.insert(key.clone(), counts);
        }
    }

    fn trim_if_full(&mut self) {
        if self.rows.len() >= ROWS_MAX {
            self.trim();
        }
    }

    fn enforce(&mut self, limit: &Limit, total: Counts) {
        let rows: Vec<(Key, Counts)> = self.rows.drain().collect();
        let stays = limit.staying_rows(&rows, total);

        // Thousands of kubelets end in one row, whose key is built once.
        let mut sums: HashMap<Fields<'_>, Counts> = HashMap::default();
        for ((key, counts), stays) in rows.iter().zip(&stays) {
            if !stays {
                sums.entry((limit.sum)(key.fields())).or_default().add(*counts);
            }
        }
        for (fields, counts) in sums {
            self.rows.entry(Key::of_fields(fields)).or_default().add(counts);
        }

        for ((key, counts), stays) in rows.into_iter().zip(stays) {
            // A row that stays may itself be a sum, and so have the key of one of the rows above.
            if stays {
                self.rows.entry(key).or_default().add(counts);
            }
        }
    }
}

/// Rows that a limit counts as one.
struct Group<'a> {
    fields: Fields<'a>,
    counts: Counts,
}

impl Limit {
    /// Whether each row is in one of the heaviest groups.
    fn staying_rows(&self, rows: &[(Key, Counts)], total: Counts) -> Vec<bool> {
        let mut groups = Vec::with_capacity(rows.len());
        let mut positions = HashMap::with_capacity(rows.len());
        let mut group_of_row = Vec::with_capacity(rows.len());

        for (key, counts) in rows {
            let fields = (self.group)(key.fields());
            let position = *positions.entry(fields).or_insert(groups.len());
            if position == groups.len() {
                groups.push(Group { fields, counts: Counts::default() });
            }
            groups[position].counts.add(*counts);
            group_of_row.push(position);
        }

        let stays = self.staying_groups(&groups, total);
        group_of_row.into_iter().map(|position| stays[position]).collect()
    }

    /// Whether each group stays.
    fn staying_groups(&self, groups: &[Group<'_>], total: Counts) -> Vec<bool> {
        let mut stays = vec![false; groups.len()];
        let mut staying = 0;
        let mut groups_of_users: HashMap<&str, usize> = HashMap::default();

        for position in heaviest_first(groups, total) {
            if staying == self.groups_max {
                break;
            }

            let [user, ..] = groups[position].fields;
            let groups_of_user = groups_of_users.entry(user).or_default();
            if *groups_of_user < self.groups_of_user_max {
                *groups_of_user += 1;
                staying += 1;
                stays[position] = true;
            }
        }
        stays
    }
}

/// Positions of the groups, by weight and then by their fields.
fn heaviest_first(groups: &[Group<'_>], total: Counts) -> Vec<usize> {
    let weights: Vec<f64> = groups.iter().map(|group| group.counts.weight(total)).collect();

    let mut positions: Vec<usize> = (0..groups.len()).collect();
    positions.sort_unstable_by(|&a, &b| {
        let by_weight = weights[b].total_cmp(&weights[a]);
        by_weight.then_with(|| groups[a].fields.cmp(&groups[b].fields))
    });
    positions
}

/// Maximum lengths of the fields, in bytes.
const USER_MAX: usize = 256;
const AGENT_MAX: usize = 160;
const VERB_MAX: usize = 16;
const RESOURCE_MAX: usize = 128;

/// Enough for the keys of usual clients, which then need one allocation.
const USUAL_LENGTH: usize = 256;

/// User of a request whose authentication has failed or not ended.
const UNAUTHENTICATED: &str = "(unauthenticated)";

/// The name of an account: user, user agent, verb and resource, in one string. Clients choose most of it, so each field
/// is cut to a maximum length.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Key {
    /// The user comes last, because it is known last.
    text: String,
    verb_start: usize,
    resource_start: usize,
    user_start: usize,
}

impl Key {
    /// Key of a request that is not authenticated yet. The parts of `agent` and `resource` are joined.
    pub fn new(agent: &[&str], verb: &str, resource: &[&str]) -> Key {
        let mut text = String::with_capacity(USUAL_LENGTH);
        let verb_start = append(&mut text, agent, AGENT_MAX);
        let resource_start = append(&mut text, &[verb], VERB_MAX);
        let user_start = append(&mut text, resource, RESOURCE_MAX);
        text.push_str(UNAUTHENTICATED);

        Key { text, verb_start, resource_start, user_start }
    }

    fn of_fields([user, agent, verb, resource]: [&str; 4]) -> Key {
        let mut key = Key::new(&[agent], verb, &[resource]);
        key.set_user(user);
        key
    }

    pub(super) fn set_user(&mut self, user: &str) {
        self.text.truncate(self.user_start);
        append(&mut self.text, &[user], USER_MAX);
    }

    /// Frees the spare capacity, for a key that is kept for long.
    pub(super) fn shrink(&mut self) {
        self.text.shrink_to_fit();
    }

    /// User, user agent, verb and resource.
    fn fields(&self) -> [&str; 4] {
        [&self.text[self.user_start..], &self.text[..self.verb_start], self.verb(), self.resource()]
    }

    pub(super) fn verb(&self) -> &str {
        &self.text[self.verb_start..self.resource_start]
    }

    fn resource(&self) -> &str {
        &self.text[self.resource_start..self.user_start]
    }
}

/// Appends at most `max` bytes of the parts, and returns the new length.
fn append(text: &mut String, parts: &[&str], max: usize) -> usize {
    let end = text.len() + max;
    for part in parts {
        text.push_str(&part[..part.floor_char_boundary(end - text.len())]);
    }
    text.len()
}

/// The numbers of an account: the cost of some requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Counts {
    /// CPU time.
    pub cpu_nanoseconds: u64,
    /// Requests.
    pub requests: u64,
    /// Bytes of response bodies.
    pub bytes: u64,
    /// Watch events.
    pub events: u64,
    /// Watches that are open now.
    pub watches: u64,
    /// Requests that flow control rejected.
    pub rejected: u64,
    /// Requests that got 401 or 403.
    pub denied: u64,
}

impl Counts {
    /// What one request has cost so far.
    pub(super) fn of(usage: &RequestUsage) -> Counts {
        Counts {
            cpu_nanoseconds: u64::try_from(usage.cpu_time().as_nanos()).unwrap_or(u64::MAX),
            requests: 1,
            bytes: usage.sent.bytes.load(Ordering::Relaxed),
            events: usage.sent.events.load(Ordering::Relaxed),
            watches: 0,
            rejected: u64::from(usage.rejection.get().is_some()),
            denied: u64::from(usage.sent.is_denial.load(Ordering::Relaxed)),
        }
    }

    pub(super) fn add(&mut self, more: Counts) {
        *self = self.combine(more, u64::saturating_add);
    }

    pub(super) fn since(self, earlier: Counts) -> Counts {
        self.combine(earlier, u64::saturating_sub)
    }

    /// The largest share of `total` that any of the numbers has. So an account that leads in one of them is heavy.
    fn weight(self, total: Counts) -> f64 {
        let pairs = self.numbers().into_iter().zip(total.numbers());
        pairs.map(|(number, sum)| number as f64 / sum.max(1) as f64).fold(0.0, f64::max)
    }

    fn numbers(self) -> [u64; 7] {
        let Counts { cpu_nanoseconds, requests, bytes, events, watches, rejected, denied } = self;
        [cpu_nanoseconds, requests, bytes, events, watches, rejected, denied]
    }

    fn combine(self, other: Counts, operation: impl Fn(u64, u64) -> u64) -> Counts {
        Counts {
            cpu_nanoseconds: operation(self.cpu_nanoseconds, other.cpu_nanoseconds),
            requests: operation(self.requests, other.requests),
            bytes: operation(self.bytes, other.bytes),
            events: operation(self.events, other.events),
            watches: operation(self.watches, other.watches),
            rejected: operation(self.rejected, other.rejected),
            denied: operation(self.denied, other.denied),
        }
    }
}

/// What the response of one request has sent so far.
#[derive(Debug, Default)]
pub struct Sent {
    bytes: AtomicU64,
    events: AtomicU64,
    is_denial: AtomicBool,
}

impl Sent {
    /// Bytes of the body.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Counts a part of the body.
    pub fn add_bytes(&self, bytes: usize) {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// Counts a watch event, without its bytes.
    pub fn add_event(&self) {
        self.events.fetch_add(1, Ordering::Relaxed);
    }

    /// Marks the response as 401 or 403.
    pub fn mark_denial(&self) {
        self.is_denial.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requests(requests: u64) -> Counts {
        Counts { requests, ..Counts::default() }
    }

    fn add(table: &mut Table, fields: Fields<'_>, counts: Counts) {
        table.add(&Key::of_fields(fields), counts);
        assert!(table.rows.len() < ROWS_MAX);
    }

    fn row(table: &Table, fields: Fields<'_>) -> Counts {
        table.rows.get(&Key::of_fields(fields)).copied().unwrap_or_default()
    }

    fn total_requests(table: &Table) -> u64 {
        table.rows.values().map(|counts| counts.requests).sum()
    }

    #[test]
    fn client_that_varies_its_user_agent_neither_hides_nor_evicts() {
        let mut table = Table::default();
        add(&mut table, ["quiet", "kubectl", "get", "pods"], requests(1));
        add(&mut table, ["flood", "operator", "update", "leases"], requests(50));
        for number in 0..5000 {
            add(&mut table, ["flood", &format!("agent-{number}"), "list", "pods"], requests(10));
        }
        table.trim();

        assert_eq!(row(&table, ["quiet", "kubectl", "get", "pods"]), requests(1));
        assert_eq!(row(&table, ["flood", "operator", "update", "leases"]), requests(50));
        assert!(row(&table, ["flood", OTHER, "list", "pods"]).requests > 49_000);
        assert_eq!(total_requests(&table), 50_051);
    }

    #[test]
    fn client_that_varies_the_resource_has_a_limited_number_of_rows() {
        let mut table = Table::default();
        add(&mut table, ["quiet", "kubectl", "get", "pods"], requests(1));
        for number in 0..3000 {
            add(&mut table, ["flood", "curl", "get", &format!("/{number}")], requests(10));
        }
        table.trim();

        assert_eq!(row(&table, ["quiet", "kubectl", "get", "pods"]), requests(1));
        assert!(table.rows.len() <= 152);
        assert_eq!(total_requests(&table), 30_001);
    }

    #[test]
    fn late_leaders_of_each_number_are_found_among_thousands_of_users() {
        let mut table = Table::default();
        let rejected = Counts { rejected: 1, ..Counts::default() };
        for number in 0..5000 {
            add(&mut table, [&format!("node-{number}"), "kubelet", "update", "leases"], requests(3));
            if number >= 2500 {
                add(&mut table, ["zealous", "operator", "list", "pods"], requests(1));
            }
            if number == 2500 {
                add(&mut table, ["unlucky", "operator", "get", "pods"], rejected);
            }
        }
        table.trim();

        assert_eq!(row(&table, ["zealous", "operator", "list", "pods"]), requests(2500));
        assert_eq!(row(&table, ["unlucky", "operator", "get", "pods"]), rejected);
        assert!(table.rows.len() <= 251);
        assert_eq!(total_requests(&table), 17_500);
    }

    #[test]
    fn parts_are_joined_and_the_user_comes_later() {
        let mut key = Key::new(&["kubectl", "/v1"], "get", &["pods", "/", "log"]);
        assert_eq!(key.fields(), ["(unauthenticated)", "kubectl/v1", "get", "pods/log"]);

        key.set_user("alice");
        assert_eq!(key.fields(), ["alice", "kubectl/v1", "get", "pods/log"]);
    }

    #[test]
    fn long_fields_are_cut_between_characters() {
        let long = "€".repeat(1000);
        let key = Key::of_fields([&long, &long, &long, &long]);

        assert_eq!(key.fields().map(str::len), [255, 159, 15, 126]);
    }
}
