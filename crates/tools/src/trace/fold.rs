//! Steps that did nothing to a request. The text of a trace counts them in the line of their stage.

use pintle_meta::Value;
use std::collections::BTreeMap;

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

/// The outcome of a step in one word, if nothing else is to be told about it.
fn idle_outcome<'a>(stage: &str, step: &'a Value) -> Option<&'a str> {
    let name = step.text_at(&["name"]);
    let verdict = step.text_at(&["verdict"]);
    let has_note = |start: &str| step.texts_at(&["notes"]).any(|note| note.starts_with(start));
    let has_details = !step.items_at(&["notes"]).is_empty() || !step.items_at(&["diff"]).is_empty();
    // The author of a policy or webhook wants to see that it has run, and for how long.
    let is_configured = name.starts_with("policy ") || name.starts_with("webhook ");

    match (stage, verdict) {
        ("flow control", "allowed") if !has_note("time in queues") => Some(verdict),
        ("watches", _) if has_note("0 of ") => Some("none"),
        ("audit", _) if name == "disabled" => Some(name),
        (_, "skipped") if !has_details => Some(verdict),
        (_, "allowed" | "unchanged") if !has_details && !is_configured => Some(verdict),
        _ => None,
    }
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
            ("watches", step("watches", "", &["0 of 2 on this server"]), "none []"),
            ("watches", step("watches", "", &["10 of 20 on this server"]), " [watches]"),
            ("audit", step("disabled", "", &[]), "disabled []"),
            ("response", step("200 OK", "", &[]), " [200 OK]"),
        ] {
            assert_eq!(folded(stage, &[step]), expected, "{stage}");
        }
    }
}
