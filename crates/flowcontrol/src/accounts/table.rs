//! Counts by key, in bounded memory. Light rows are added to rows that have `(other)` in some fields, so
//! nothing is lost from a sum. Each user has a limited number of rows, and can't push out those of the others.

use super::{Account, Counts, Key};
use foldhash::{HashMap, HashMapExt};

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
}
