//! The rows of a view as text.

use super::args::{Choice, Column, Field, View, name};
use super::rows::{ClientRow, Row, Rows};
use console::{measure_text_width, truncate_str};
use pintle_apiserver::top::{NamespaceUsage, ObjectUsage, ResourceUsage};
use pintle_command::terminal::{columns, printable};

/// Cell without a value, as in kubectl.
const NONE: &str = "<none>";
const UNKNOWN: &str = "<unknown>";

/// Width of a resource on a narrow screen. What is cut off is usually its API group.
const NARROW_RESOURCE_WIDTH: usize = 28;

#[derive(Debug)]
pub(super) struct Table {
    /// The headers first.
    rows: Vec<Vec<String>>,
    /// Columns that a narrow screen can do without, in ascending order.
    optional: Vec<usize>,
    /// Whether the last column is the user agent, which is cut off before a column is left out.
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

        Table {
            optional: (0..numbers.len()).filter(|at| numbers[*at] != choice.sort_column()).collect(),
            ends_with_agent: fields.contains(&Field::Agent),
            ..Table::of(&headers, rows.iter().map(cells))
        }
    }

    /// The line of headers, and one for each row.
    pub(super) fn lines(&self) -> Vec<String> {
        columns(&self.rows)
    }

    /// Keeps `height` lines, and leaves out optional columns from the right while names don't fit into `width`.
    pub(super) fn fit(&mut self, width: usize, height: usize) {
        self.rows.truncate(height);
        if self.needed_width() > width {
            self.shorten_resources();
        }
        while self.needed_width() > width
            && let Some(column) = self.optional.pop()
        {
            for row in &mut self.rows {
                row.remove(column);
            }
        }
    }

    fn shorten_resources(&mut self) {
        let column = self.rows.first().and_then(|headers| headers.iter().position(|name| name == "RESOURCE"));
        let Some(column) = column else { return };
        for row in &mut self.rows {
            row[column] = truncate_str(&row[column], NARROW_RESOURCE_WIDTH, "…").into_owned();
        }
    }

    fn needed_width(&self) -> usize {
        let lines = self.lines();
        let needed = if self.ends_with_agent { &lines[..lines.len().min(1)] } else { &lines[..] };
        needed.iter().map(|line| measure_text_width(line)).max().unwrap_or_default()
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
    use pintle_apiserver::top::ClientsReport;
    use pintle_flowcontrol::accounts::{Account, Counts};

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
                r"CPU     DENIED   USER           VERB   RESOURCE   AGENT",
                r"0.000   6        bob\u{1b}[2J   list   pods       <none>",
            ]
        );
    }
}
