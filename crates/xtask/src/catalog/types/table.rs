//! Lines of the structs of one release, and their union with those of an older release.

use crate::Outcome;
use crate::failure::Failure;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// Structs by their name in OpenAPI.
pub(super) type Table = BTreeMap<String, StructLines>;

/// One struct of the tables.
pub(super) struct StructLines {
    /// Import path.
    pub(super) package: String,
    /// Whether a release serves it, and does not only decode it from storage.
    pub(super) is_in_use: bool,
    /// Line `struct NAME`.
    pub(super) heading: String,
    /// Lines of the fields and of the inlined structs, without indentation.
    pub(super) members: Vec<String>,
    /// Field names in errors, if they differ from those of the members.
    pub(super) printed: Option<String>,
}

/// Adds the structs and fields that only `older`, the table of the release `version`, has.
pub(super) fn add_older(table: &mut Table, older: Table, version: &str) -> Outcome {
    let mut problems = Vec::new();
    for (name, older) in older {
        match table.entry(name) {
            Entry::Vacant(entry) => {
                entry.insert(older);
            }
            // Clients see it only in the older release.
            Entry::Occupied(mut entry) if older.is_in_use && !entry.get().is_in_use => {
                entry.insert(older);
            }
            Entry::Occupied(mut entry) => {
                if let Err(member) = add_members(&mut entry.get_mut().members, &older.members) {
                    let name = entry.key();
                    let reason = "a later release has its name or number with another type or number";
                    problems.push(Failure::Found(format!("{name} has `{member}` in {version}; {reason}")));
                }
            }
        }
    }
    Failure::all(problems)
}

/// Inserts each missing member behind the one that it followed. The error is a member that `members` contradicts.
fn add_members<'a>(members: &mut Vec<String>, older: &'a [String]) -> Result<(), &'a str> {
    let mut next = 0;
    for line in older {
        let member = Member::of(line);
        let known = members.iter().position(|known| Member::of(known).collides_with(&member));
        match known {
            Some(index) if Member::of(&members[index]) == member => next = index + 1,
            Some(_) => return Err(line),
            None => {
                members.insert(next, line.clone());
                next += 1;
            }
        }
    }
    Ok(())
}

/// Words of a member that decide how it is encoded. For its flags, the newest release decides.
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
