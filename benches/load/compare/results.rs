//! The results of a comparison, as a table and as JSON.

use crate::failure::Failure;
use crate::machine::Machine;
use crate::report::{OutputArgs, write};
use pintle_meta::Value;
use pintle_meta::value::to_pretty_json;

/// Number of characters of the longest bar.
const BAR_WIDTH: f64 = 30.0;
/// The units of which more is better.
pub(super) const PER_SECOND: &str = "1/s";
pub(super) const COUNT: &str = "count";

#[derive(Debug)]
pub(super) struct Results {
    pub(super) labels: Vec<String>,
    pub(super) lines: Vec<Line>,
    pub(super) settings: Vec<String>,
    pub(super) machine: Machine,
}

/// One quantity of all servers.
#[derive(Debug)]
pub(super) struct Line {
    /// Key in JSON and in a baseline.
    pub(super) name: String,
    pub(super) title: String,
    pub(super) unit: &'static str,
    /// One for each server.
    pub(super) values: Vec<f64>,
    /// Further quantities of the same measurement, which have no bar.
    pub(super) details: Vec<Line>,
    /// For events: the 99th percentile of their delay on each server, in milliseconds.
    pub(super) delays: Vec<f64>,
    /// For events: the writes per second that each server has reached.
    pub(super) write_rates: Vec<f64>,
}

impl Line {
    pub(super) fn new(name: String, title: &str, unit: &'static str, values: Vec<f64>) -> Line {
        Line {
            name,
            title: title.to_owned(),
            unit,
            values,
            details: Vec::new(),
            delays: Vec::new(),
            write_rates: Vec::new(),
        }
    }

    /// With a name that follows from the title: `one-member-cpu` for "one member, CPU".
    pub(super) fn titled(title: &str, unit: &'static str, values: Vec<f64>) -> Line {
        Line::new(title.to_lowercase().replace(',', "").replace(' ', "-"), title, unit, values)
    }

    /// How many times better this server is than the first one. `None` if a cost was too small to measure.
    pub(super) fn ratio(&self, server: usize) -> Option<f64> {
        let ratio = self.values[0] / self.values[server];
        let ratio = if matches!(self.unit, PER_SECOND | COUNT) { ratio.recip() } else { ratio };
        if ratio.is_normal() { Some(ratio) } else { None }
    }

    pub(super) fn last_ratio(&self) -> Option<f64> {
        self.ratio(self.values.len() - 1)
    }

    /// The cells of the table, without the bar.
    fn cells(&self, indent: &str) -> Vec<String> {
        let number = |value: f64| if self.unit == COUNT { value.to_string() } else { number(value) };
        let mut cells = vec![format!("{indent}{}", self.title), self.unit.to_owned(), number(self.values[0])];
        for server in 1..self.values.len() {
            cells.push(number(self.values[server]));
            cells.push(self.ratio(server).map_or("-".to_owned(), |ratio| format!("{ratio:.2}")));
        }
        cells
    }

    fn json(&self) -> Value {
        let floats = |values: &[f64]| values.iter().copied().map(Value::Float).collect::<Value>();
        Value::from([
            ("name", self.name.as_str().into()),
            ("unit", self.unit.into()),
            ("values", floats(&self.values)),
            ("details", self.details.iter().map(Line::json).collect()),
            ("p99DelayMilliseconds", floats(&self.delays)),
            ("writesPerSecond", floats(&self.write_rates)),
        ])
    }
}

impl Results {
    /// Prints the table, and writes the JSON file if one is wanted.
    pub(super) fn publish(&self, report: &OutputArgs) -> Result<(), Failure> {
        print!("{}", self.table());
        report.json_file.as_ref().map_or(Ok(()), |path| write(path, &self.json()))
    }

    fn largest_ratio(&self) -> f64 {
        self.lines.iter().filter_map(Line::last_ratio).fold(1.0, f64::max)
    }

    pub(super) fn table(&self) -> String {
        let mut rows = vec![self.header()];
        for line in &self.lines {
            rows.push([line.cells(""), vec![self.bar(line)]].concat());
            for detail in &line.details {
                rows.push([detail.cells("  "), vec![String::new()]].concat());
            }
        }

        let mut table = align(&rows);
        for line in self.lines.iter().filter(|line| !line.delays.is_empty()) {
            let title = &line.title;
            let delays = numbers(&line.delays);
            let rates = numbers(&line.write_rates);
            table.push_str(&format!("\n{title}: p99 of the delay is {delays} ms at {rates} writes a second"));
        }
        format!("{table}\n{}\n{}\n", self.settings.join("\n"), self.machine)
    }

    fn header(&self) -> Vec<String> {
        let mut cells = vec![String::new(), String::new(), self.labels[0].clone()];
        for label in &self.labels[1..] {
            cells.extend([label.clone(), "ratio".to_owned()]);
        }

        cells.push(String::new());
        cells
    }

    /// Shows the ratio of the last server.
    fn bar(&self, line: &Line) -> String {
        if self.labels.len() == 1 {
            return String::new();
        }

        let length = line.last_ratio().unwrap_or_default() / self.largest_ratio() * BAR_WIDTH;
        "█".repeat(length.min(BAR_WIDTH).round() as usize)
    }

    pub(super) fn json(&self) -> Vec<u8> {
        to_pretty_json(&Value::from([
            ("servers", self.labels.iter().map(|label| Value::from(label.as_str())).collect()),
            ("rows", self.lines.iter().map(Line::json).collect()),
            ("settings", self.settings.join(" ").into()),
            ("machine", self.machine.to_string().into()),
        ]))
    }
}

/// The first and the last column are text, the others numbers.
pub(super) fn align(rows: &[Vec<String>]) -> String {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();

    let mut table = String::new();
    for row in rows {
        let mut text = String::new();
        for (column, cell) in row.iter().enumerate() {
            let width = width(column);
            if column == 0 || column == row.len() - 1 {
                text.push_str(&format!("{cell:<width$}  "));
            } else {
                text.push_str(&format!("{cell:>width$}  "));
            }
        }
        table.push_str(text.trim_end());
        table.push('\n');
    }
    table
}

fn numbers(values: &[f64]) -> String {
    let numbers: Vec<String> = values.iter().copied().map(number).collect();
    numbers.join(" / ")
}

pub(super) fn number(value: f64) -> String {
    if value < 100.0 { format!("{value:.1}") } else { format!("{value:.0}") }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::compare) fn example() -> Results {
        let machine =
            Machine { processor: "CPU".to_owned(), processors: 2, kernel: "6".to_owned(), sha256: 1 };
        let lines = vec![
            Line::new("get-pod".to_owned(), "get", "µs", vec![900.0, 30.0]),
            Line::new("list-json".to_owned(), "list", "µs", vec![1000.0, 100.0]),
            Line::new("events".to_owned(), "event", "µs", vec![5.0, 0.0]),
        ];
        Results {
            labels: vec!["a<b".to_owned(), "new".to_owned()],
            lines,
            settings: vec!["1 client".to_owned()],
            machine,
        }
    }

    #[test]
    fn table_has_ratios_and_bars_except_for_costs_of_zero() {
        let table = example().table();
        let lines: Vec<&str> = table.lines().collect();

        assert_eq!(lines[1], format!("get    µs   900  30.0  30.00  {}", "█".repeat(30)));
        assert_eq!(lines[2], format!("list   µs  1000   100  10.00  {}", "█".repeat(10)));
        assert_eq!(lines[3], "event  µs   5.0   0.0      -");
    }

    #[test]
    fn details_have_no_bar_and_more_throughput_is_better() {
        let mut results = example();
        results.lines[0].details.push(Line::new("rate".to_owned(), "rate", PER_SECOND, vec![100.0, 400.0]));

        let table = results.table();
        assert_eq!(table.lines().nth(2), Some("  rate  1/s   100   400   4.00"));
    }

    #[test]
    fn delays_come_with_the_rates_that_were_reached() {
        let mut results = example();
        let events = &mut results.lines[2];
        events.delays = vec![400.0, 20.0];
        events.write_rates = vec![61.0, 998.0];

        let table = results.table();
        assert!(table.contains("p99 of the delay is 400 / 20.0 ms at 61.0 / 998 writes a second"), "{table}");
    }
}
