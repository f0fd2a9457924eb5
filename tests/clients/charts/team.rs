//! Manifests of one team: all charts, with the team's name.

/// Charts in the order of their application: namespaces come first.
const CHARTS: [&str; 6] = [
    include_str!("charts/tenancy.yaml"),
    include_str!("charts/web.yaml"),
    include_str!("charts/database.yaml"),
    include_str!("charts/agent.yaml"),
    include_str!("charts/batch.yaml"),
    include_str!("charts/platform.yaml"),
];

/// Marks lines that the newer version does not contain.
const REMOVED: &str = "# REMOVED";

/// Number of objects of a team.
pub(crate) const OBJECTS: usize = 47;

/// Teams that apply the same charts at the same time: one, or two in the long form.
pub(crate) fn names() -> &'static [&'static str] {
    if pintle_skip::is_long_run() { &["shop", "bank"] } else { &["shop"] }
}

/// Manifests of a team in their first version.
pub(crate) fn first(team: &str) -> String {
    CHARTS.join("---\n").replace("RELEASE", team).replace("VERSION", "1.0.0")
}

/// Manifests of a team in their newer version: other images, and some lines removed.
pub(crate) fn newer(team: &str) -> String {
    let first = first(team);
    let kept = first.lines().filter(|line| !line.contains(REMOVED));
    kept.map(|line| line.replace("1.0.0", "1.1.0") + "\n").collect()
}

#[test]
fn manifests_have_the_expected_number_of_objects() {
    for text in [first("team"), newer("team")] {
        assert_eq!(text.split("---\n").count(), OBJECTS);
    }
    assert!(first("team").contains("only-in-1.0.0") && !newer("team").contains("only-in"));
}
