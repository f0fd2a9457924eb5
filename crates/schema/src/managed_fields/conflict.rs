//! Text of apply conflicts.

use super::change::Conflicts;
use super::managers::Manager;
use super::{FieldSet, PathElement};
use pintle_meta::field::go_quote;

/// Bytes of the conflicts that are listed. In a deep object, each one has a long path.
const LISTED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Field that another manager owns.
#[derive(Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The manager in the format of messages: `"kubectl" with subresource "status" using v1`.
    pub manager: String,
    /// Field path: `.spec.containers[name="c"].image`.
    pub path: String,
}

impl Conflicts {
    /// The conflicts, grouped by manager, up to a limited size.
    pub fn each(&self) -> Vec<Conflict> {
        let mut conflicts = Vec::new();
        self.visit_listed(|manager, path| conflicts.push(Conflict { manager: manager_text(manager), path }));
        conflicts
    }

    /// The number of conflicts, and [`Conflicts::each`], in one text.
    pub fn text(&self) -> String {
        let mut lines = Vec::new();
        let mut previous = None;
        let count = self.visit_listed(|manager, path| {
            if previous != Some(manager) {
                lines.push(format!("conflicts with {}:", manager_text(manager)));
                previous = Some(manager);
            }
            lines.push(format!("- {path}"));
        });

        if count == 1
            && let [conflict] = &self.each()[..]
        {
            return format!(
                "Apply failed with 1 conflict: conflict with {}: {}",
                conflict.manager, conflict.path
            );
        }
        format!("Apply failed with {count} conflicts: {}", lines.join("\n"))
    }

    /// Calls `visit` with the manager and the path of the first conflicts. Returns the number of all conflicts.
    fn visit_listed<'a>(&'a self, mut visit: impl FnMut(&'a Manager, String)) -> usize {
        let mut count = 0;
        let mut size = 0;
        for (manager, fields) in &self.0 {
            fields.each_path(&mut |path| {
                count += 1;
                if size < LISTED_BYTES_MAX {
                    let path = path_text(path);
                    size += manager.name.len() + path.len();
                    visit(manager, path);
                }
            });
        }
        count
    }

    /// Conflicts that are not in `allowed`.
    #[must_use]
    pub(super) fn without(self, allowed: &FieldSet) -> Conflicts {
        let remaining = self.0.into_iter().map(|(manager, fields)| (manager, fields.difference(allowed)));
        Conflicts(remaining.filter(|(_, fields)| !fields.is_empty()).collect())
    }

    /// Whether there are no conflicts.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn path_text(path: &[PathElement]) -> String {
    path.iter().map(ToString::to_string).collect()
}

fn manager_text(manager: &Manager) -> String {
    let mut text = go_quote(&manager.name);
    if !manager.subresource.is_empty() {
        text.push_str(&format!(" with subresource {}", go_quote(&manager.subresource)));
    }
    if !manager.applies {
        text.push_str(&format!(" using {}", manager.api_version));
    }
    text
}
