//! A trace as text. Clients and webhooks have chosen parts of it, so all is escaped. Colors are for terminals only.

use super::fold::{FoldedSteps, fold, fold_diff};
use console::{Style, style};
use pintle_command::terminal::{diff_line, printable, printable_json};
use pintle_meta::Value;
use pintle_meta::value::to_pretty_json;

/// Column at which times and verdicts begin, unless a name is longer.
const NAME_WIDTH: usize = 52;

pub(super) fn json(trace: &Value) -> String {
    let json = to_pretty_json(trace);
    printable_json(String::from_utf8_lossy(&json).trim_end()) + "\n"
}

/// Steps that did nothing and long diffs are folded, unless `all_steps` is set.
pub(super) fn text(trace: &Value, all_steps: bool) -> String {
    let field = |name| printable(trace.text_at(&[name]));
    let title = format!("{} {}", field("method"), field("path"));
    let mut lines = vec![
        style(title).bold().to_string(),
        format!("as {}, in {}, audit ID {}", field("user"), time(trace), field("auditID")),
        String::new(),
    ];

    for stage in trace.items_at(&["stages"]) {
        add_stage(&mut lines, stage, all_steps);
    }

    if trace["truncated"].as_bool() == Some(true) {
        lines.push("The trace is too large: some steps or details are left out.".to_owned());
    }
    lines.join("\n") + "\n"
}

fn add_stage(lines: &mut Vec<String>, stage: &Value, all_steps: bool) {
    let FoldedSteps { shown, summary } = if all_steps {
        FoldedSteps { shown: stage.items_at(&["steps"]).iter().collect(), summary: String::new() }
    } else {
        fold(stage)
    };

    let name = match stage["runs"].as_int() {
        Some(runs) if runs > 1 => format!("{} ({runs} times)", stage.text_at(&["name"])),
        _ => stage.text_at(&["name"]).to_owned(),
    };
    let row = row(&name, stage);
    if summary.is_empty() {
        lines.push(style(row.trim_end()).bold().to_string());
    } else {
        lines.push(format!("{}  {}", style(row).bold(), style(summary).dim()));
    }

    for step in shown {
        add_step(lines, step, all_steps);
    }
}

fn add_step(lines: &mut Vec<String>, step: &Value, all_steps: bool) {
    let row = row(&format!("  {}", step.text_at(&["name"])), step);
    lines.push(match step.text_at(&["verdict"]) {
        "" => row.trim_end().to_owned(),
        verdict => format!("{row}  {}", verdict_style(verdict).apply_to(printable(verdict))),
    });

    for line in step.texts_at(&["notes"]).flat_map(str::lines) {
        lines.push(format!("      {}", printable(line)));
    }

    let folded = if all_steps { None } else { fold_diff(step) };
    let diff = folded.unwrap_or_else(|| step.texts_at(&["diff"]).map(str::to_owned).collect());
    for line in &diff {
        lines.push(format!("    {}", diff_line(line)));
    }
}

/// A name, and the time of a stage or step.
fn row(name: &str, timed: &Value) -> String {
    format!("{:<NAME_WIDTH$} {:>9}", printable(name), time(timed))
}

fn time(timed: &Value) -> String {
    match timed["micros"].as_int() {
        None => String::new(),
        Some(micros) if micros < 1000 => format!("{micros} µs"),
        Some(micros) => format!("{}.{} ms", micros / 1000, micros % 1000 / 100),
    }
}

fn verdict_style(verdict: &str) -> Style {
    match verdict {
        "allowed" => Style::new().green(),
        "changed" => Style::new().cyan(),
        "warned" | "failed open" => Style::new().yellow(),
        "rejected" | "interrupted" => Style::new().red().bold(),
        _ => Style::new().dim(),
    }
}
