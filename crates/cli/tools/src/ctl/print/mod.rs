//! Output formats of etcdctl, so that scripts which parse its output keep working.
//!
//! For example, `-w fields` prints one line `"Name" : value` per field.

mod key_value;
mod table;

pub(super) use key_value::{KeyValueBody, SimpleFormat, quoted};
pub(super) use table::Table;

use pintle_command::errln;
use pintle_command::failure::Failure;
use pintle_command::terminal::output;
use pintle_wire::etcdserverpb::ResponseHeader;
use serde::Serialize;
use std::fmt::Display;
use std::sync::OnceLock;

/// First error of standard output. A command still finishes its work, and fails afterwards.
static OUTPUT_ERROR: OnceLock<String> = OnceLock::new();

/// Prints a line. `println!` would panic if the reader has left.
macro_rules! outln {
    ($($argument:tt)+) => {
        $crate::ctl::print::print(&(format!($($argument)+) + "\n"))
    };
}
pub(super) use outln;

/// Output format (`--write-out`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// One line per item, with comma-separated columns.
    Simple,
    /// One line `"Name" : value` per field.
    Fields,
    /// etcdctl's JSON.
    Json,
    /// Table with borders.
    Table,
}

impl Format {
    /// Rejects tables, which the commands for keys and leases do not print, as in etcdctl.
    ///
    /// # Errors
    /// The usage error.
    pub(super) fn check_not_table(self) -> Result<(), Failure> {
        if self == Format::Table {
            return Err(Failure::Usage("--write-out=table is not supported by this command".to_owned()));
        }
        Ok(())
    }
}

/// Response header, as in etcdctl's JSON output.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Header {
    cluster_id: Id,
    member_id: Id,
    #[serde(skip_serializing_if = "is_zero")]
    revision: i64,
    raft_term: u64,
}

impl Header {
    /// Converts the header of a response.
    pub(super) fn of(header: Option<&ResponseHeader>) -> Header {
        Header::with_ids(header, false)
    }

    /// The same, with hexadecimal IDs if `is_hex`.
    pub(super) fn with_ids(header: Option<&ResponseHeader>, is_hex: bool) -> Header {
        header.map_or_else(Header::default, |header| Header {
            cluster_id: Id::new(header.cluster_id, is_hex),
            member_id: Id::new(header.member_id, is_hex),
            revision: header.revision,
            raft_term: header.raft_term,
        })
    }
}

/// The ID of a member or a cluster. In hexadecimal it is a string of JSON, which jq does not round.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Id {
    number: u64,
    is_hex: bool,
}

impl Id {
    pub(super) fn new(number: u64, is_hex: bool) -> Id {
        Id { number, is_hex }
    }
}

impl Display for Id {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.is_hex { write!(formatter, "{:x}", self.number) } else { self.number.fmt(formatter) }
    }
}

impl Serialize for Id {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.is_hex { serializer.collect_str(self) } else { serializer.serialize_u64(self.number) }
    }
}

/// Response without a body, as in etcdctl's JSON output.
#[derive(Debug, Serialize)]
pub(super) struct HeaderOnly {
    /// The response header.
    pub(super) header: Header,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands over a reference")]
pub(super) fn is_zero(number: &i64) -> bool {
    *number == 0
}

/// Prints a value as one line of JSON.
pub(super) fn json(what: &impl Serialize) {
    match serde_json::to_string(what) {
        Ok(text) => print(&format!("{text}\n")),
        Err(error) => errln!("error: can't serialize the response as JSON: {error}"),
    }
}

/// Prints a text of any length.
pub(super) fn print(text: &str) {
    if let Err(failure) = output(text.as_bytes()) {
        OUTPUT_ERROR.get_or_init(|| failure.to_string());
    }
}

/// Fails if output was lost, for example to a full disk.
pub(super) fn check_written() -> Result<(), Failure> {
    match OUTPUT_ERROR.get() {
        Some(error) => Err(Failure::Other(error.clone())),
        None => Ok(()),
    }
}

/// Formats a size as etcdctl does: 512 B, 25 kB, 1.5 MB.
pub(super) fn bytes(count: u64) -> String {
    const UNITS: [&str; 6] = ["kB", "MB", "GB", "TB", "PB", "EB"];
    if count < 1000 {
        return format!("{count} B");
    }

    let mut unit = 0;
    let mut size = 1000;
    while count / size >= 1000 && unit + 1 < UNITS.len() {
        size *= 1000;
        unit += 1;
    }

    let tenths = (u128::from(count) * 10 + u128::from(size) / 2) / u128::from(size);
    let unit = UNITS[unit];
    if tenths < 100 {
        format!("{}.{} {unit}", tenths / 10, tenths % 10)
    } else {
        // Rounds half to even, as Go does.
        let whole = tenths / 10;
        let rest = tenths % 10;
        let up = rest > 5 || (rest == 5 && whole % 2 == 1);
        format!("{} {unit}", whole + u128::from(up))
    }
}

/// Output in the format `fields`.
#[derive(Debug, Default)]
pub(in crate::ctl) struct Fields(String);

impl Fields {
    /// Fields of a response header.
    pub(in crate::ctl) fn of(header: Header) -> Fields {
        Fields::default().header(header)
    }

    /// Appends the fields of a response header. A revision of 0 is omitted.
    pub(in crate::ctl) fn header(self, header: Header) -> Fields {
        let fields = self.value("ClusterID", header.cluster_id).value("MemberID", header.member_id);
        let fields = if header.revision > 0 { fields.value("Revision", header.revision) } else { fields };
        fields.value("RaftTerm", header.raft_term)
    }

    /// Appends a number or a boolean.
    pub(in crate::ctl) fn value(mut self, name: &str, value: impl Display) -> Fields {
        self.0.push_str(&format!("\"{name}\" : {value}\n"));
        self
    }

    /// Appends a quoted string.
    pub(in crate::ctl) fn text(self, name: &str, text: &str) -> Fields {
        self.value(name, format_args!("{text:?}"))
    }

    /// Appends an empty line after one of several items.
    pub(in crate::ctl) fn end(mut self) -> Fields {
        self.0.push('\n');
        self
    }

    /// Prints the fields.
    pub(in crate::ctl) fn print(&self) {
        print(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_formatted_as_by_etcdctl() {
        let cases = [
            (0, "0 B"),
            (999, "999 B"),
            (1000, "1.0 kB"),
            (20480, "20 kB"),
            (25_000, "25 kB"),
            (1_536_000, "1.5 MB"),
            (82_854_982, "83 MB"),
        ];
        for (count, text) in cases {
            assert_eq!(bytes(count), text);
        }
    }

    #[test]
    fn fields_are_formatted_as_by_etcdctl() {
        let header =
            Header { cluster_id: Id::new(7, false), member_id: Id::new(9, false), revision: 0, raft_term: 2 };
        let fields = Fields::of(header).text("Name", "a").value("IsLearner", false).end();
        assert_eq!(
            fields.0,
            "\"ClusterID\" : 7\n\"MemberID\" : 9\n\"RaftTerm\" : 2\n\"Name\" : \"a\"\n\"IsLearner\" : false\n\n"
        );
    }
}
