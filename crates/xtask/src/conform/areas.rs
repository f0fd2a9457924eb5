//! Areas of the recorded conversations, and what each of them requires.

use crate::failure::Failure;

/// Group of test cases that is run against its own server.
#[derive(Debug)]
pub(super) struct Area {
    /// Selection of the user: an area (`write`), or a prefix of case names (`write/name-`).
    chosen: String,
}

/// All areas.
const AREAS: [&str; 20] = [
    "smoke",
    "auth",
    "discovery",
    "list",
    "watch",
    "write",
    "patch",
    "ssa",
    "kinds-core",
    "kinds-rest",
    "kinds-workloads",
    "subresources",
    "plugins",
    "reports",
    "audit",
    "crd",
    "policy",
    "webhook",
    "aggregation",
    "review",
];
/// Areas whose recordings contain the port of the test webhook.
const FIXED_HOOK_PORT: [&str; 2] = ["aggregation", "audit"];
const HOOK_PORT: u16 = 19454;

impl Area {
    /// Name of the area.
    pub(super) fn name(&self) -> &str {
        self.chosen.split('/').next().unwrap_or_default()
    }

    /// Prefix of the case names.
    pub(super) fn prefix(&self) -> String {
        if self.chosen.contains('/') { self.chosen.clone() } else { format!("{}/", self.chosen) }
    }

    /// Whether the area must not run in parallel with others that need the fixed port.
    pub(super) fn alone(&self) -> bool {
        FIXED_HOOK_PORT.contains(&self.name())
    }

    /// Required port of the test webhook, if any.
    pub(super) fn hook_port(&self) -> Option<u16> {
        self.alone().then_some(HOOK_PORT)
    }

    /// Whether the server needs an audit policy.
    pub(super) fn is_audit(&self) -> bool {
        self.name() == "audit"
    }
}

/// Areas with these names, or the default ones.
///
/// # Errors
/// If a name is unknown.
pub(super) fn chosen(names: &[String]) -> Result<Vec<Area>, Failure> {
    if names.is_empty() {
        return Ok(AREAS.map(|name| Area { chosen: name.to_owned() }).into());
    }
    let area = |name: &String| {
        let area = Area { chosen: name.clone() };
        if AREAS.contains(&area.name()) {
            return Ok(area);
        }
        Err(Failure::Found(format!("unknown area {}; available: {}", area.name(), AREAS.join(", "))))
    };
    names.iter().map(area).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn areas_and_case_prefixes_can_be_selected() {
        let areas = chosen(&["write".to_owned(), "patch/json".to_owned()]).unwrap();
        assert_eq!((areas[0].name(), areas[0].prefix().as_str()), ("write", "write/"));
        assert_eq!((areas[1].name(), areas[1].prefix().as_str()), ("patch", "patch/json"));
    }

    #[test]
    fn default_areas_are_those_of_ci() {
        let names: Vec<_> = chosen(&[]).unwrap().iter().map(|area| area.name().to_owned()).collect();
        assert_eq!(names, AREAS);
    }

    #[test]
    fn unknown_area_is_an_error() {
        let error = chosen(&["wirte".to_owned()]).unwrap_err().to_string();
        assert!(error.starts_with("unknown area wirte; available: smoke, auth, discovery"), "{error}");
    }
}
