//! The rows of a view as text.

use super::args::{Choice, Column, Field, View, name};
use super::rows::{ClientRow, Row, Rows};
use console::{measure_text_width, truncate_str};
use pintle_command::terminal::{columns, printable};
use pintle_reports::top::{NamespaceUsage, ObjectUsage, ResourceUsage};

/// Cell without a value, as in kubectl.
const NONE: &str = "<none>";
const UNKNOWN: &str = "<unknown>";

/// Width of a resource on a narrow screen. What is cut off is usually its API group.
const NARROW_RESOURCE_WIDTH: usize = 28;
/// Width of a user agent on a narrow screen. It tells kube-scheduler from kube-controller-manager.
const NARROW_AGENT_WIDTH: usize = 16;

#[derive(Debug)]
pub(super) struct Table {
    /// The headers first.
    rows: Vec<Vec<String>>,
    /// Headers of the columns that a narrow screen can do without, from left to right.
    optional: Vec<&'static str>,
    /// Whether the last column is the user agent, which the edge of the screen may cut off.
    ends_with_agent: bool,
}

impl Table {
    pub(super) fn new(rows: &Rows, choice: &Choice) -> Table {
        match rows {
            Rows::Clients(rows) => Table::of_clients(rows, choice),
            Rows::Resources(rows) => {
                Table::of(&["RESOURCE", "OBJECTS", "SIZE", "WRITES"], rows.iter().map(resource))
            }
            Rows::Namespaces(rows) => {
                Table::of(&["NAMESPACE", "OBJECTS", "SIZE", "LARGEST RESOURCE"], rows.iter().map(namespace))
            }
            Rows::Objects(rows) => {
                Table::of(&["SIZE", "WRITES", "RESOURCE", "NAMESPACE", "NAME"], rows.iter().map(object))
            }
        }
    }

    fn of(headers: &[impl ToString], rows: impl Iterator<Item = Vec<String>>) -> Table {
        let cell = |text: &String| if text.is_empty() { NONE.to_owned() } else { printable(text) };

        let mut all: Vec<Vec<String>> = vec![headers.iter().map(ToString::to_string).collect()];
        all.extend(rows.map(|row| row.iter().map(cell).collect()));
        Table { rows: all, optional: Vec::new(), ends_with_agent: false }
    }

    fn of_clients(rows: &[ClientRow], choice: &Choice) -> Table {
        let numbers = View::Clients.columns();
        let mut fields = vec![Field::User, Field::Verb, Field::Resource, Field::Agent];
        fields.retain(|field| choice.by.contains(field));

        let mut headers: Vec<String> = numbers.iter().map(|column| header(*column).to_owned()).collect();
        headers.extend(fields.iter().map(|field| name(field).to_uppercase()));
        let cells = |row: &ClientRow| {
            let mut cells: Vec<String> = numbers.iter().map(|column| number(row, *column)).collect();
            cells.extend(fields.iter().map(|field| row.group.get(*field).unwrap_or_default().to_owned()));
            cells
        };

        let unsorted = numbers.iter().copied().filter(|column| *column != choice.sort_column());
        Table {
            optional: unsorted.map(header).collect(),
            ends_with_agent: fields.contains(&Field::Agent),
            ..Table::of(&headers, rows.iter().map(cells))
        }
    }

    /// The line of headers, and one for each row.
    pub(super) fn lines(&self) -> Vec<String> {
        columns(&self.rows)
    }

    /// Keeps `height` lines, and makes room for the names in `width`. What tells least goes first: columns of zeros,
    /// the ends of user agents and resources, and then the other optional columns from the right.
    pub(super) fn fit(&mut self, width: usize, height: usize) {
        self.rows.truncate(height);

        let mut zeros = self.optional.clone();
        zeros.retain(|header| self.has_only_zeros(header));
        while self.full_width() > width
            && let Some(header) = zeros.pop()
        {
            self.remove_column(header);
        }

        if self.needed_width() > width {
            self.shorten_resources();
        }
        while self.needed_width() > width
            && let Some(header) = self.optional.pop()
        {
            self.remove_column(header);
        }
    }

    fn position(&self, header: &str) -> Option<usize> {
        self.rows.first()?.iter().position(|name| name == header)
    }

    /// The cells decide, so a value that is rounded to 0.00 counts as zero.
    fn has_only_zeros(&self, header: &str) -> bool {
        let Some(column) = self.position(header) else { return false };
        self.rows.iter().skip(1).all(|row| row[column].trim_matches(['0', '.']).is_empty())
    }

    fn remove_column(&mut self, header: &str) {
        let Some(column) = self.position(header) else { return };
        for row in &mut self.rows {
            row.remove(column);
        }
    }

    fn shorten_resources(&mut self) {
        let Some(column) = self.position("RESOURCE") else { return };
        for row in &mut self.rows {
            row[column] = truncate_str(&row[column], NARROW_RESOURCE_WIDTH, "…").into_owned();
        }
    }

    fn full_width(&self) -> usize {
        self.lines().iter().map(|line| measure_text_width(line)).max().unwrap_or_default()
    }

    /// Width with only the start of each user agent.
    fn needed_width(&self) -> usize {
        if !self.ends_with_agent {
            return self.full_width();
        }

        let agent_start = self.lines().first().and_then(|headers| headers.find("AGENT")).unwrap_or_default();
        self.full_width().min(agent_start + NARROW_AGENT_WIDTH)
    }
}

fn header(column: Column) -> &'static str {
    match column {
        Column::Cpu => "CPU",
        Column::Requests => "REQ/S",
        Column::Bytes => "SENT/S",
        Column::Events => "EVENTS/S",
        Column::Watches => "WATCHES",
        Column::Rejected => "REJECTED",
        Column::Denied => "DENIED",
        Column::Size => "SIZE",
        Column::Objects => "OBJECTS",
        Column::Writes => "WRITES",
    }
}

fn number(row: &impl Row, column: Column) -> String {
    let Some(value) = row.number(column) else { return UNKNOWN.to_owned() };

    match column {
        Column::Cpu => format!("{value:.3}"),
        Column::Requests | Column::Events => format!("{value:.2}"),
        Column::Bytes | Column::Size => size(value),
        Column::Watches | Column::Rejected | Column::Denied | Column::Objects | Column::Writes => {
            format!("{value:.0}")
        }
    }
}

/// Bytes with the suffixes of Kubernetes, in one word.
fn size(bytes: f64) -> String {
    for (suffix, unit) in [("Gi", 1 << 30), ("Mi", 1 << 20), ("Ki", 1 << 10)] {
        if bytes >= f64::from(unit) {
            return format!("{:.1}{suffix}", bytes / f64::from(unit));
        }
    }
    format!("{bytes:.0}")
}

fn resource(usage: &ResourceUsage) -> Vec<String> {
    vec![
        usage.resource.clone(),
        number(usage, Column::Objects),
        number(usage, Column::Size),
        number(usage, Column::Writes),
    ]
}

fn namespace(usage: &NamespaceUsage) -> Vec<String> {
    vec![
        usage.namespace.clone(),
        number(usage, Column::Objects),
        number(usage, Column::Size),
        format!("{} ({})", usage.largest_resource, size(usage.largest_resource_bytes as f64)),
    ]
}

fn object(usage: &ObjectUsage) -> Vec<String> {
    vec![
        number(usage, Column::Size),
        number(usage, Column::Writes),
        usage.resource.clone(),
        usage.namespace.clone(),
        usage.name.clone(),
    ]
}

#[cfg(test)]
mod tests {
    use super::super::cluster::Data;
    use super::*;
    use pintle_flowcontrol::accounts::{Account, Counts};
    use pintle_reports::top::ClientsReport;

    /// Alice uses two servers, one of which has just started.
    fn table(arguments: &str) -> Table {
        let account = |user: &str, agent: &str, counts| Account {
            user: user.to_owned(),
            agent: agent.to_owned(),
            verb: "list".to_owned(),
            resource: "pods".to_owned(),
            counts,
        };
        let heavy =
            Counts { cpu_nanoseconds: 6_000_000_000, requests: 60, bytes: 60 << 20, ..Counts::default() };
        let denied = Counts { requests: 6, denied: 6, ..Counts::default() };
        let report = |seconds, accounts| ClientsReport { seconds, accounts, ..ClientsReport::default() };
        let data = Data::Clients(vec![
            report(60.0, vec![account("alice", "a", heavy), account("bob\x1b[2J", "", denied)]),
            report(6.0, vec![account("alice", "b", heavy)]),
        ]);

        let choice = Choice::parse(arguments);
        Table::new(&Rows::new(&data, &choice), &choice)
    }

    #[test]
    fn rates_of_all_servers_are_added_up_by_group() {
        assert_eq!(
            table("--by user").lines(),
            [
                r"CPU     REQ/S   SENT/S   EVENTS/S   WATCHES   REJECTED   DENIED   USER",
                r"1.100   11.00   11.0Mi   0.00       0         0          0        alice",
                r"0.000   0.10    0        0.00       0         0          6        bob\u{1b}[2J",
            ]
        );
    }

    #[test]
    fn narrow_screen_keeps_the_names_and_the_sorted_column() {
        let mut table = table("--sort denied");
        table.fit(60, 10);

        assert_eq!(
            table.lines(),
            [
                r"REQ/S   DENIED   USER           VERB   RESOURCE   AGENT",
                r"0.10    6        bob\u{1b}[2J   list   pods       <none>",
            ]
        );
    }

    /// Headers of one client with a long user agent, on a screen of this width.
    fn headers_at(width: usize) -> String {
        let account = Account {
            user: "admin".to_owned(),
            agent: "kube-scheduler/v1.36.2 (linux/amd64) kubernetes/0123456".to_owned(),
            verb: "list".to_owned(),
            resource: "pods".to_owned(),
            counts: Counts { requests: 10, denied: 10, ..Counts::default() },
        };
        let report = ClientsReport { seconds: 1.0, accounts: vec![account], ..ClientsReport::default() };

        let choice = Choice::parse("");
        let mut table = Table::new(&Rows::new(&Data::Clients(vec![report]), &choice), &choice);
        table.fit(width, 10);
        table.lines()[0].split_whitespace().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn user_agent_takes_the_place_of_zeros_first() {
        assert_eq!(
            headers_at(150),
            "CPU REQ/S SENT/S EVENTS/S WATCHES REJECTED DENIED USER VERB RESOURCE AGENT"
        );
        assert_eq!(headers_at(130), "CPU REQ/S SENT/S EVENTS/S DENIED USER VERB RESOURCE AGENT");
        assert_eq!(headers_at(80), "CPU REQ/S DENIED USER VERB RESOURCE AGENT");
        assert_eq!(headers_at(60), "CPU REQ/S USER VERB RESOURCE AGENT");
    }
}
