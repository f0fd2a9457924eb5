//! The report as one HTML page, without scripts and without links to anything else. All text of a server or of
//! the user goes through [`Escaped`].

mod timeline;
mod violations;

use super::report::{Conclusion, Finding, Report, Verdict};
use super::terminal::clock;
use pintle_guarantees::Outage;
use std::fmt::{self, Formatter, Write};
use std::time::Duration;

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
        guarantees(f, report)?;
        outages(f, report)?;
        violations::write(f, report)?;
        writeln!(f, "</main>\n</html>")
    }
}

fn head(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    let class = match report.conclusion() {
        Conclusion::Passed => "good",
        Conclusion::Violated => "bad",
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
    let longest = report.cluster_outages().map(Outage::duration).max();
    let figures = [
        (clock(summary.duration), "duration"),
        (summary.outcomes.total().to_string(), "requests"),
        (summary.outcomes.errors().to_string(), "errors"),
        (report.cluster_outages().count().to_string(), "outages"),
        (longest.map_or_else(|| "-".to_owned(), span), "longest outage"),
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

fn outages(f: &mut Formatter<'_>, report: &Report) -> fmt::Result {
    writeln!(f, "<h2>Outages</h2>")?;
    if report.summary.outages.is_empty() {
        return writeln!(f, "<p>None.</p>");
    }

    writeln!(f, "<table>\n<tr><th>Start<th>No write succeeded on<th>Time to recover<th>Failed writes")?;
    for outage in &report.summary.outages {
        // The outages of the only server are those of the cluster.
        if outage.server.is_some() && report.target.servers.len() == 1 {
            continue;
        }

        let length = span(outage.duration());
        let recovery = if outage.has_recovered { length } else { format!("not recovered after {length}") };
        let scope = outage.server.map_or_else(|| "any server".to_owned(), |index| format!("server {index}"));
        writeln!(f, "<tr><td>{}<td>{scope}<td>{recovery}<td>{}", clock(outage.begun), outage.failed_writes)?;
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

/// A latency or the length of an outage, such as `12 ms` or `3.4 s`.
fn span(duration: Duration) -> String {
    if duration < Duration::from_secs(1) {
        return format!("{:.0} ms", duration.as_secs_f64() * 1000.0);
    }
    format!("{:.1} s", duration.as_secs_f64())
}
