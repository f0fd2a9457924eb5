//! Prints a row for each object, and decides the exit status.

use super::missing::Missing;
use super::step::{Action, Progress, Step};
use super::{UndoArgs, Work};
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{self, columns, printable, printable_json};
use pintle_meta::Object;
use serde::Serialize;

/// What is to be done with an object, or what became of it.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    result: &'static str,
    #[serde(skip)]
    title: String,
    api_version: String,
    kind: String,
    namespace: String,
    name: String,
    /// How the object is not as it was, or why it was not written.
    differences: Vec<String>,
    remarks: Vec<String>,
}

/// The output in JSON.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Report<'a> {
    is_applied: bool,
    objects: &'a [Row],
    also_missing: &'a [Missing],
    not_ready: &'a [String],
    notes: &'a [String],
    is_incomplete: bool,
    reach: Option<&'a str>,
}

/// With `--apply`, fails unless every selected object is as it was.
pub(super) fn print(
    work: &Work,
    not_ready: &[String],
    args: &UndoArgs,
    refusal: Option<Failure>,
) -> Result<(), Failure> {
    let is_applied = args.apply && refusal.is_none();
    let mut rows: Vec<Row> = work.steps.iter().map(|step| row(step, is_applied)).collect();
    let unreadable =
        |text: &String| Row { result: "failed", differences: vec![text.clone()], ..Row::default() };
    rows.extend(work.unreadable.iter().map(unreadable));
    let wrong = rows.iter().filter(|row| !row.differences.is_empty()).count();

    if args.output.is_some() {
        let notes = &work.notes;
        let report = Report {
            is_applied,
            objects: &rows,
            also_missing: &work.also_missing,
            not_ready,
            notes: &notes.sentences,
            is_incomplete: notes.is_incomplete,
            reach: notes.reach.as_deref(),
        };
        terminal::print(&(printable_json(&serde_json::to_string_pretty(&report).map_err(failed)?) + "\n"))?;
    } else {
        let mut lines = vec![work.heading.clone(), String::new()];
        lines.extend(columns(&rows.iter().map(cells).collect::<Vec<_>>()));
        lines.push(String::new());
        lines.extend(lines_of_missing(&work.also_missing));
        lines.extend(work.notes.lines());
        lines.extend(not_ready.iter().map(|sentence| format!("not ready: {}", printable(sentence))));
        lines.push(match refusal {
            Some(_) => summary_of_refusal(&work.steps),
            None => summary(&work.steps, is_applied, wrong),
        });
        terminal::print(&(lines.join("\n") + "\n"))?;
    }

    match refusal {
        Some(refusal) if args.apply || args.save_plan.is_some() || work.steps.is_empty() => Err(refusal),
        Some(refusal) => {
            errln!("warning: --apply would refuse this plan: {refusal}");
            Ok(())
        }
        None if is_applied && wrong > 0 => Err(Failure::with_help(
            format!("{wrong} of the objects can't be brought back as they were"),
            "the rows with `differs` and `failed` say why; after you remove a cause, run the command again",
        )),
        None if is_applied && work.notes.is_incomplete => Err(Failure::with_help(
            "the listed objects are as they were, but history may lack others",
            "the notes say what it lacks; if none of that belongs to the incident, nothing is left to do",
        )),
        None => Ok(()),
    }
}

fn row(step: &Step, is_applied: bool) -> Row {
    let mut differences = Vec::from_iter(step.mismatch.iter().chain(&step.differences).cloned());
    let mut remarks = step.remarks.clone();
    if !step.has_failed() {
        remarks.extend(step.later_fields.iter().map(|fields| format!("since then: {fields}")));
    }
    let is_done = step.progress == Progress::Done;

    let mut result = match (&step.action, is_done) {
        (Action::Create, false) if step.displaced.is_some() => "replace",
        (Action::Create, true) if step.displaced.is_some() => "replaced",
        (Action::Retain, false) => "retain",
        (Action::Retain, true) => "retained",
        (Action::Create, false) => "create",
        (Action::Create, true) => "created",
        (Action::Compare | Action::Exists | Action::Untouched | Action::SetBack(_), _) => "exists",
        (Action::Await, true) => "recreated",
        (Action::Await | Action::Skip, _) => "skip",
        (Action::Update(_), false) => "update",
        (Action::Update(_), true) => "updated",
        (Action::Delete, false) => "delete",
        (Action::Delete, true) => "deleted",
        (Action::Keep, _) => "keep",
    };
    if matches!(step.action, Action::Await) && !is_applied {
        remarks.insert(0, "controllers create it".to_owned());
    }
    if let Progress::Failed(reason) = &step.progress {
        result = "failed";
        differences.insert(0, reason.clone());
    } else if !differences.is_empty() && (is_applied || is_done || result == "exists") {
        result = "differs";
    }

    let object = &step.former.object;
    Row {
        result,
        title: step.former.title(),
        api_version: object.api_version().to_owned(),
        kind: object.kind().to_owned(),
        namespace: object.namespace().to_owned(),
        name: object.name().to_owned(),
        differences,
        remarks,
    }
}

fn cells(row: &Row) -> Vec<String> {
    let texts = [row.differences.as_slice(), row.remarks.as_slice()].concat();
    vec![row.result.to_owned(), printable(&row.title), printable(&texts.join("; "))]
}

fn lines_of_missing(also_missing: &[Missing]) -> Vec<String> {
    if also_missing.is_empty() {
        return Vec::new();
    }

    let cells =
        |row: &Missing| vec!["missing".to_owned(), printable(&row.title), printable(&row.remarks.join("; "))];
    let heading =
        "These objects were deleted too, and are not selected. If you need one, undelete it by its name:";
    let rows = columns(&Vec::from_iter(also_missing.iter().map(cells)));
    [vec![heading.to_owned(), String::new()], rows, vec![String::new()]].concat()
}

fn summary_of_refusal(steps: &[Step]) -> String {
    let has_retained = steps.iter().any(|step| step.progress == Progress::Done);
    if has_retained { "Only the rows with `retained` were carried out." } else { "Nothing was changed." }
        .to_owned()
}

fn summary(steps: &[Step], is_applied: bool, wrong: usize) -> String {
    let progress = if is_applied { Progress::Done } else { Progress::Planned };
    let count = |is_counted: fn(&Step) -> bool| {
        steps.iter().filter(|step| is_counted(step) && step.progress == progress).count()
    };
    let created = count(|step| matches!(step.action, Action::Create) && step.displaced.is_none());
    let others = [
        (count(|step| matches!(step.action, Action::Update(_) | Action::Retain)), "update"),
        (count(|step| step.displaced.is_some()), "replace"),
        (count(|step| matches!(step.action, Action::Delete)), "delete"),
    ];

    let ending = if is_applied { "d" } else { "" };
    let others = others
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, verb)| format!(", {verb}{ending} {count}"));
    let work = format!("{created}{} of {} objects.", others.collect::<String>(), steps.len());

    match (is_applied, wrong) {
        (true, 0) if steps.iter().any(|step| step.later_fields.is_some()) => format!(
            "Created {work} Each selected object has been read back, and is as it was, apart from the fields after `since then`."
        ),
        (true, 0) => format!("Created {work} Each selected object has been read back, and is as it was."),
        (true, _) => format!("Created {work}"),
        (false, 0) => format!("Nothing was changed. --apply would create {work}"),
        (false, _) => {
            format!("Nothing was changed. --apply would create {work} {wrong} would not be as they were.")
        }
    }
}
