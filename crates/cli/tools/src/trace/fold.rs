//! What the text of a trace leaves out, so that it fits a screen: steps that did nothing are counted in the line of
//! their stage, and long additions of the server are reduced to the names of their fields.

use pintle_meta::Value;
use std::collections::BTreeMap;

/// Lines up to which a diff is never folded.
const SHORT_DIFF_LINES: usize = 5;
/// Width of a line with names of fields. With its indentation it fits 80 columns.
const NAMES_WIDTH: usize = 76;

/// The steps of a stage, as they are printed.
pub(super) struct FoldedSteps<'a> {
    /// Steps with lines of their own.
    pub(super) shown: Vec<&'a Value>,
    /// Outcomes of the others, such as `1 skipped, 4 unchanged`; empty if there are none.
    pub(super) summary: String,
}

pub(super) fn fold(stage: &Value) -> FoldedSteps<'_> {
    let steps = stage.items_at(&["steps"]);

    let mut shown = Vec::new();
    let mut counts = BTreeMap::<&str, usize>::new();
    for step in steps {
        match idle_outcome(stage.text_at(&["name"]), step) {
            Some(outcome) => *counts.entry(outcome).or_default() += 1,
            None => shown.push(step),
        }
    }

    // The heading of the second round of admission may have nothing left below it.
    if shown.last().is_some_and(|step| step.text_at(&["name"]).ends_with(':')) {
        shown.pop();
    }

    let mut outcomes = Vec::new();
    for (outcome, count) in counts {
        outcomes.push(if steps.len() == 1 { outcome.to_owned() } else { format!("{count} {outcome}") });
    }
    FoldedSteps { shown, summary: outcomes.join(", ") }
}

/// The outcome of a step in one word, if it has nothing else to report.
fn idle_outcome<'a>(stage: &str, step: &'a Value) -> Option<&'a str> {
    let name = step.text_at(&["name"]);
    let verdict = step.text_at(&["verdict"]);
    let has_note = |start: &str| step.texts_at(&["notes"]).any(|note| note.starts_with(start));
    let has_details = !step.items_at(&["notes"]).is_empty() || !step.items_at(&["diff"]).is_empty();
    let has_only_note = |start: &str| has_note(start) && step.items_at(&["notes"]).len() == 1;

    match (stage, verdict) {
        ("flow control", "allowed") if !has_note("time in queues") => Some(verdict),
        // It would repeat the first authorization.
        ("second authorization", "allowed") if has_only_note("the group system:masters ") => Some(verdict),
        // No field has gone from one manager to another.
        ("managed fields", "changed") if has_only_note("new fields of ") => Some(verdict),
        ("watches", _) if has_note("0 of ") => Some("none"),
        ("audit", _) if name == "disabled" => Some(name),
        (_, "skipped") if !has_details => Some(verdict),
        (_, "allowed" | "unchanged") if !has_details && !is_configured(step) => Some(verdict),
        _ => None,
    }
}

/// The author of a policy or webhook wants to see that it has run, for how long, and all that it has changed.
fn is_configured(step: &Value) -> bool {
    let name = step.text_at(&["name"]);
    name.starts_with("policy ") || name.starts_with("webhook ")
}

/// The diff of a built-in step, with only the names of the added fields. `None` if it is short, or does more than
/// add fields.
pub(super) fn fold_diff(step: &Value) -> Option<Vec<String>> {
    if is_configured(step) || step.items_at(&["diff"]).len() <= SHORT_DIFF_LINES {
        return None;
    }

    let mut lines: Vec<String> = Vec::new();
    let mut field_indent: Option<usize> = None;
    for line in step.texts_at(&["diff"]) {
        if line.starts_with(' ') {
            lines.push(line.to_owned());
            field_indent = None;
            continue;
        }

        let added = line.strip_prefix('+')?;
        let text = added.trim_start();
        let indent = added.len() - text.len();

        // The items of a list have the same indentation as its field.
        let is_item = text.starts_with("- ");
        if field_indent.is_some_and(|field| indent > field || (indent == field && is_item)) {
            continue;
        }
        if is_item {
            return None;
        }

        let name = text.split_once(": ").map_or(text.trim_end_matches(':'), |(name, _)| name);
        if field_indent == Some(indent)
            && let Some(last) = lines.last_mut()
            && last.len() + ", ".len() + name.len() <= NAMES_WIDTH
        {
            last.extend([", ", name]);
        } else {
            lines.push(format!("+{}{name}", &added[..indent]));
        }
        field_indent = Some(indent);
    }
    Some(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(name: &str, verdict: &str, notes: &[&str]) -> Value {
        let notes: Value = notes.iter().copied().map(Value::from).collect();
        Value::from([("name", name.into()), ("verdict", verdict.into()), ("notes", notes)])
    }

    /// The summary, and the names of the steps that are shown.
    fn folded(name: &str, steps: &[Value]) -> String {
        let steps: Value = steps.iter().cloned().collect();
        let stage = Value::from([("name", name.into()), ("steps", steps)]);

        let FoldedSteps { shown, summary } = fold(&stage);
        let names: Vec<&str> = shown.iter().map(|step| step.text_at(&["name"])).collect();
        format!("{summary} [{}]", names.join(", "))
    }

    #[test]
    fn steps_without_effect_are_counted() {
        let steps = [
            step("LimitRanger", "unchanged", &[]),
            step("Priority", "changed", &[]),
            step("webhook a of mesh", "skipped", &[]),
            step("webhook b of mesh", "unchanged", &[]),
            step("second round:", "", &[]),
            step("Priority", "unchanged", &[]),
        ];

        assert_eq!(
            folded("mutating admission", &steps),
            "1 skipped, 2 unchanged [Priority, webhook b of mesh]"
        );
    }

    #[test]
    fn only_step_is_folded_unless_it_has_something_to_tell() {
        for (stage, step, expected) in [
            ("validation", step("rules", "allowed", &[]), "allowed []"),
            ("validation", step("rules", "rejected", &[]), " [rules]"),
            ("authorization", step("get", "allowed", &["binding: a"]), " [get]"),
            ("flow control", step("schema", "allowed", &["priority level: a"]), "allowed []"),
            ("flow control", step("schema", "allowed", &["time in queues: 2.0s"]), " [schema]"),
            (
                "second authorization",
                step("create", "allowed", &["the group system:masters x"]),
                "allowed []",
            ),
            ("second authorization", step("create", "allowed", &["binding: a"]), " [create]"),
            ("managed fields", step("managers", "changed", &["new fields of a: 4"]), "changed []"),
            ("managed fields", step("managers", "changed", &[".b: from b to a"]), " [managers]"),
            ("watches", step("watches", "", &["0 of 2 on this server"]), "none []"),
            ("watches", step("watches", "", &["10 of 20 on this server"]), " [watches]"),
            ("audit", step("disabled", "", &[]), "disabled []"),
            ("response", step("200 OK", "", &[]), " [200 OK]"),
        ] {
            assert_eq!(folded(stage, &[step]), expected, "{stage}");
        }
    }

    #[test]
    fn only_long_additions_of_the_server_are_reduced_to_names() {
        let fold_lines = |name: &str, lines: &[&str]| {
            let diff: Value = lines.iter().copied().map(Value::from).collect();
            fold_diff(&Value::from([("name", name.into()), ("diff", diff)]))
        };
        let added = [
            "  spec:",
            "    containers[0, name=app]:",
            "+     imagePullPolicy: Always",
            "+   volumes:",
            "+   - name: token",
            "+     projected: {}",
            "+   priority: 0",
        ];

        assert_eq!(
            fold_lines("defaults", &added).unwrap(),
            ["  spec:", "    containers[0, name=app]:", "+     imagePullPolicy", "+   volumes, priority"]
        );
        assert_eq!(fold_lines("defaults", &added[..3]), None);
        assert_eq!(fold_lines("webhook a of mesh", &added), None);
        for other in ["-   replicas: 1", "+ - item"] {
            assert_eq!(fold_lines("defaults", &[&added[..], &[other]].concat()), None, "{other}");
        }
    }
}
