//! The report as one HTML page, without scripts and without links to anything else. All text of a server or of
//! the user goes through [`Escaped`].

mod timeline;
mod violations;

use super::gaps::{self, COLUMNS, LISTED_MIN};
use super::report::{Conclusion, Finding, Report, Verdict};
use super::terminal::{clock, span};
use std::fmt::{self, Formatter, Write};

const STYLE: &str = include_str!("style.css");

/// The page of a report.
pub(super) struct Page<'a>(pub(super) &'a Report);

impl fmt::Display for Page<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let report = self.0;
        write!(
            f,
            "<!doctype html>\n<html lang=en>\n<meta charset=utf-8>\n\
             <meta name=viewport content='width=device-width, initial-scale=1'>\n\
             <meta http-equiv=Content-Security-Policy content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
             <title>{} - pintle-chaos verify</title>\n<style>\n{STYLE}</style>\n<main>\n",
            report.headline()
        )?;

        head(f, report)?;
        figures(f, report)?;
        timeline::write(f, report)?;
        longest_gaps(f, report)?;
        gaps_after_faults(f, report)?;
        guarantees(f, report)?;
        chronicle(f, report)?;
        violations::write(f, report)?;
        writeln!(f, "</main>\n</html>")
    }
}

fn head(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let class = match report.conclusion() {
        Conclusion::Passed => "good",
        Conclusion::Failed => "bad",
        Conclusion::Incomplete => "unsure",
    };
    writeln!(f, "<p class=note>pintle-chaos verify</p>\n<h1 class={class}>{}</h1>", report.headline())?;
    for error in &report.errors {
        writeln!(f, "<p class=error>{}</p>", Escaped(error))?;
    }

    let options = &report.recording.options;
    let scenarios: Vec<&str> = options.scenarios.iter().map(|scenario| scenario.name()).collect();
    writeln!(f, "<dl>\n<dt>Context<dd>{}", Escaped(&report.target.context))?;
    for (index, server) in report.target.servers.iter().enumerate() {
        writeln!(f, "<dt>Server {index}<dd>{} ({})", Escaped(&server.url), Escaped(&server.version))?;
    }
    writeln!(f, "<dt>Started<dd>{}", report.target.connected)?;
    writeln!(
        f,
        "<dt>Workload<dd>{}; pause {}; seed {}",
        scenarios.join(", "),
        span(options.pause),
        options.seed
    )?;
    writeln!(f, "</dl>")
}

fn figures(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let summary = &report.summary;
    let longest = report.gaps.iter().map(|longest| &longest.gap).max_by_key(|gap| gap.length);
    let figures = [
        (clock(summary.duration), "duration"),
        (summary.outcomes.total().to_string(), "requests"),
        (summary.outcomes.errors().to_string(), "errors"),
        (longest.map_or_else(|| "-".to_owned(), gaps::length), "longest gap"),
        (summary.events.to_string(), "watch events"),
        (summary.relists.to_string(), "watch relists"),
    ];

    writeln!(f, "<ul class=figures>")?;
    for (value, label) in figures {
        writeln!(f, "<li><b>{value}</b>{label}")?;
    }
    writeln!(f, "</ul>")
}

fn guarantees(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    for section in report.sections() {
        writeln!(f, "<h2>{}</h2>", section.title)?;
        writeln!(f, "<table class=guarantees>\n<tr><th>Verdict<th>Guarantee<th>Evidence")?;

        for Finding { guarantee, verdict, evidence } in section.findings {
            let label = verdict.label();
            match verdict {
                Verdict::Held => write!(f, "<tr><td class=good>{label}")?,
                Verdict::Unchecked => write!(f, "<tr><td class=unsure>{label}")?,
                Verdict::Violated => write!(f, "<tr><td><a class=bad href=#{guarantee:?}>{label}</a>")?,
                Verdict::NotGiven => write!(f, "<tr><td><a class=unsure href=#{guarantee:?}>{label}</a>")?,
            }
            writeln!(f, "<td>{}<td>{evidence}", guarantee.statement())?;
        }
        writeln!(f, "</table>")?;
    }
    Ok(())
}

fn longest_gaps(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    writeln!(f, "<h2>Longest gaps</h2>\n<table>\n<tr><th>{}", COLUMNS.join("<th>"))?;
    for longest in &report.gaps {
        write!(f, "{}", if longest.is_exceeded() { "<tr class=bad>" } else { "<tr>" })?;
        longest
            .cells(report.server_of(longest))
            .iter()
            .try_for_each(|cell| write!(f, "<td>{}", Escaped(cell)))?;
        writeln!(f)?;
    }
    writeln!(f, "</table>")
}

fn gaps_after_faults(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    if report.faults.is_empty() {
        return Ok(());
    }
    writeln!(f, "<h2>Gaps after each fault</h2>\n<table>")?;
    for (index, row) in report.fault_rows().iter().enumerate() {
        let tag = if index == 0 { "th" } else { "td" };
        write!(f, "<tr>")?;
        row.iter().try_for_each(|cell| write!(f, "<{tag}>{}", Escaped(cell)))?;
        writeln!(f)?;
    }
    writeln!(f, "</table>")
}

/// The known faults and the longer gaps, in the order of time.
fn chronicle(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let mut entries: Vec<_> = report.faults.iter().map(|fault| (fault.at, fault.text.clone())).collect();
    for longest in &report.gaps {
        let what = format!("gap of {} on {}", longest.series.operation.name(), report.server_of(longest));
        let gaps = longest.series.gaps_of_at_least(LISTED_MIN);
        entries.extend(gaps.iter().map(|gap| (gap.begun, format!("{what}: {}", gaps::length(gap)))));
    }
    entries.sort();

    writeln!(f, "<h2>Faults, and gaps of at least {}</h2>", span(LISTED_MIN))?;
    if entries.is_empty() {
        return writeln!(f, "<p>None.</p>");
    }
    writeln!(f, "<table>")?;
    for (at, text) in entries {
        writeln!(f, "<tr><td>{}<td>{}", clock(at), Escaped(text))?;
    }
    writeln!(f, "</table>")
}

/// Text that is no markup, in an element or in a quoted attribute.
struct Escaped<T>(T);

impl<T: fmt::Display> fmt::Display for Escaped<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for character in self.0.to_string().chars() {
            match character {
                '&' => f.write_str("&amp;")?,
                '<' => f.write_str("&lt;")?,
                '>' => f.write_str("&gt;")?,
                '"' => f.write_str("&quot;")?,
                '\'' => f.write_str("&#39;")?,
                other => f.write_char(other)?,
            }
        }
        Ok(())
    }
}
