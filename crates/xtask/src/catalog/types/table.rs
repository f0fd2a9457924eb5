//! Lines of the structs of all releases.

use crate::Outcome;
use crate::catalog::merged::Merged;
use crate::failure::Failure;
use pintle_meta::KubernetesVersion;
use std::collections::BTreeMap;

/// Structs by their name in OpenAPI.
pub(super) type Table = BTreeMap<String, MergedStruct>;

/// One struct in one release.
pub(super) struct StructLines {
    /// Import path.
    pub(super) package: String,
    /// Whether the release serves it, and does not only decode it from storage.
    pub(super) is_in_use: bool,
    /// Line `struct NAME`.
    pub(super) heading: String,
    /// Lines of the fields and of the inlined structs, without indentation.
    pub(super) members: Vec<String>,
    /// Field names in errors, if they differ from those of the members.
    pub(super) printed: Option<String>,
}

/// One struct in the releases that have it.
#[derive(Default)]
pub(super) struct MergedStruct {
    /// Import path.
    pub(super) package: String,
    /// Whether one of them serves it.
    pub(super) is_in_use: bool,
    pub(super) lines: Merged,
    /// Members of all of them.
    members: Vec<String>,
}

/// Adds the structs of a release that is older than those in `table`.
pub(super) fn add(
    table: &mut Table,
    structs: BTreeMap<String, StructLines>,
    release: KubernetesVersion,
) -> Outcome {
    let mut problems = Vec::new();
    for (name, older) in structs {
        let merged = table.entry(name.clone()).or_default();
        if older.is_in_use && !merged.is_in_use {
            // Clients see it only in the older release.
            *merged = MergedStruct { is_in_use: true, ..MergedStruct::default() };
        }

        // Servers of two releases would misread what the other one has stored.
        if let Some(member) = older.members.iter().find(|member| contradicts(&merged.members, member)) {
            let reason = "a later release has its name or number with another type or number";
            problems.push(Failure::Found(format!("{name} has `{member}` in {release}; {reason}")));
        }

        merged.lines.add(&older.text(), release);
        merged.package = older.package;
        merged.members.extend(older.members);
    }
    Failure::all(problems)
}

impl StructLines {
    fn text(&self) -> String {
        let mut lines = vec![self.heading.clone()];
        lines.extend(self.members.iter().map(|member| format!("  {member}")));
        lines.extend(self.printed.iter().map(|names| format!("  printed {names}")));
        lines.join("\n")
    }
}

/// Whether one of `members` has the name or the number of the member in `line`, and another encoding.
fn contradicts(members: &[String], line: &str) -> bool {
    let member = Member::of(line);
    members.iter().map(|known| Member::of(known)).any(|known| known.collides_with(&member) && known != member)
}

/// Words of a member that decide how it is encoded.
#[derive(PartialEq)]
struct Member<'a> {
    name: &'a str,
    ty: &'a str,
    /// Protobuf number, or `-`.
    number: &'a str,
}

impl<'a> Member<'a> {
    fn of(line: &'a str) -> Member<'a> {
        let words: Vec<&str> = line.split(' ').collect();
        match words[..] {
            ["inline", name, number, ty] | [name, ty, number, ..] => Member { name, ty, number },
            _ => unreachable!("the writer gives each member a name, a type and a number"),
        }
    }

    fn collides_with(&self, other: &Member<'_>) -> bool {
        self.name == other.name || (self.number != "-" && self.number == other.number)
    }
}
