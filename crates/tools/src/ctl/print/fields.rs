//! `-w fields`: one line `"Name" : value` per field, as printed by etcdctl.

use super::Header;
use std::fmt::Display;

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
        super::print(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_formatted_as_by_etcdctl() {
        let header = Header { cluster_id: 7, member_id: 9, revision: 0, raft_term: 2 };
        let fields = Fields::of(header).text("Name", "a").value("IsLearner", false).end();
        assert_eq!(
            fields.0,
            "\"ClusterID\" : 7\n\"MemberID\" : 9\n\"RaftTerm\" : 2\n\"Name\" : \"a\"\n\"IsLearner\" : false\n\n"
        );
    }
}
