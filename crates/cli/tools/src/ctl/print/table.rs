//! Tables, as printed by etcdctl.

use super::{Format, outln};

/// Table with column headers.
#[derive(Debug)]
pub(crate) struct Table {
    headers: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Table {
    /// Creates a table without rows.
    pub(crate) fn new(headers: &[&str]) -> Table {
        Table { headers: headers.iter().map(|header| header.replace('_', " ")).collect(), rows: Vec::new() }
    }

    /// Appends a row with one cell per column.
    pub(crate) fn row(&mut self, cells: Vec<String>) {
        debug_assert_eq!(cells.len(), self.headers.len(), "a cell for each header");
        self.rows.push(cells);
    }

    /// Prints the table with borders, or one comma-separated line per row.
    pub(crate) fn print(&self, format: Format) {
        if format == Format::Table {
            super::print(&self.with_borders());
        } else {
            self.rows.iter().for_each(|row| outln!("{}", row.join(", ")));
        }
    }

    /// Prints aligned columns without borders, like kubectl.
    pub(crate) fn print_columns(&self) {
        super::print(&self.columns());
    }

    fn columns(&self) -> String {
        let headers = self.headers.iter().map(|header| header.to_uppercase()).collect();
        let widths = self.widths();

        let mut text = String::new();
        for row in std::iter::once(&headers).chain(&self.rows) {
            let line: String =
                row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}   ")).collect();
            text.push_str(line.trim_end());
            text.push('\n');
        }
        text
    }

    fn with_borders(&self) -> String {
        let widths = self.widths();
        let rule: String = widths.iter().map(|width| format!("+{}", "-".repeat(width + 2))).collect();
        let rule = format!("{rule}+\n");

        let mut text = rule.clone();
        let headers = self.headers.iter().zip(&widths);
        text.extend(headers.map(|(header, width)| format!("| {:^width$} ", header.to_uppercase())));
        text.push_str("|\n");
        text.push_str(&rule);

        for row in &self.rows {
            text.extend(row.iter().zip(&widths).map(|(cell, width)| format!("| {cell:>width$} ")));
            text.push_str("|\n");
        }
        text.push_str(&rule);
        text
    }

    fn widths(&self) -> Vec<usize> {
        (0..self.headers.len()).map(|column| self.width(column)).collect()
    }

    fn width(&self, column: usize) -> usize {
        let cells = self.rows.iter().filter_map(|row| row.get(column));
        cells.chain(self.headers.get(column)).map(|cell| cell.chars().count()).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_is_drawn_as_by_etcdctl() {
        let mut table = Table::new(&["endpoint", "raft term"]);
        table.row(vec!["127.0.0.1:2379".to_owned(), "2".to_owned()]);
        let drawn = "\
+----------------+-----------+
|    ENDPOINT    | RAFT TERM |
+----------------+-----------+
| 127.0.0.1:2379 |         2 |
+----------------+-----------+
";
        assert_eq!(table.with_borders(), drawn);
        assert_eq!(table.columns(), "ENDPOINT         RAFT TERM\n127.0.0.1:2379   2\n");
    }
}
