//! Bar charts of the costs and of the largest clusters, as SVG. Each has a background of its own, so it is
//! readable even where the theme of a page differs from that of the browser.

use super::results::{Line, Results, number};
use crate::cluster::Trial;
use crate::plot::escaped;

const WIDTH: usize = 800;
const MARGIN: usize = 16;
/// Without the lines of the settings.
const HEADER_HEIGHT: usize = 92;
const NOTE_HEIGHT: usize = 16;
const ROW_HEIGHT: usize = 24;
const FOOTER_HEIGHT: usize = 48;
/// Left edge of the bars. The longest title fits before it, even in a font as wide as DejaVu Sans.
const AXIS: usize = 300;
/// Length of the longest bar; its ratio follows.
const BAR_MAX: f64 = 270.0;
/// Center of the arrows between the two values of a row.
const ARROWS: usize = 712;

const STYLE: &str = "text{font:13px system-ui,sans-serif;fill:#1c2733}.title{font-size:16px;font-weight:600}\
    .ratio{font-weight:600}.note{fill:#55616f;font-size:12px}.bar{fill:#1769aa}.page{fill:#fff}\
    .equal{stroke:#c2501e;stroke-dasharray:3 2}\
    @media(prefers-color-scheme:dark){text{fill:#dbe4ee}.note{fill:#9aa7b5}.bar{fill:#4c9be0}.page{fill:#10161d}\
    .equal{stroke:#f09a6a}}";

pub(super) fn svg(results: &Results) -> String {
    let first = escaped(&results.labels[0]);
    let last = escaped(&results.labels[results.labels.len() - 1]);
    let title = format!("Cost of {first}, divided by that of {last}");
    let subtitle =
        "A longer bar is a larger saving. Times are the CPU time of all server processes for one operation.";

    let top = HEADER_HEIGHT + results.settings.len() * NOTE_HEIGHT;
    let bottom = top + results.lines.len() * ROW_HEIGHT;
    let height = bottom + FOOTER_HEIGHT;
    let scale = BAR_MAX / results.largest_ratio();

    let mut elements = header(&title, subtitle, height);
    elements.push(text("note", WIDTH - MARGIN, top - 10, "end", &format!("{first} → {last}")));
    for (index, setting) in results.settings.iter().enumerate() {
        elements.push(text("note", MARGIN, 72 + index * NOTE_HEIGHT, "start", &escaped(setting)));
    }
    for (index, line) in results.lines.iter().enumerate() {
        elements.extend(row(line, top + index * ROW_HEIGHT, scale));
    }

    let equal = AXIS + scale.round() as usize;
    elements.extend([
        format!(r#"<path class="equal" d="M{equal} {}V{bottom}"/>"#, top - 6),
        text("note", equal, bottom + 12, "middle", "equal"),
        text("note", MARGIN, bottom + 34, "start", &escaped(&results.machine.to_string())),
        "</svg>\n".to_owned(),
    ]);
    elements.join("\n")
}

/// One bar for each server. `largest` has the trial of its largest cluster, and whether that is only a lower bound.
pub(super) fn capacity_svg(results: &Results, largest: &[(Trial, bool)]) -> String {
    const TOP: usize = 84;
    const SERVER_HEIGHT: usize = 80;
    const LONGEST_BAR: usize = 560;

    let bottom = TOP + largest.len() * SERVER_HEIGHT;
    let title = "The largest cluster on the same machine";
    let subtitle =
        "Within Kubernetes' latency objectives, while an API server is killed and its clients list again.";
    let mut elements = header(title, subtitle, bottom + (results.settings.len() + 1) * NOTE_HEIGHT);

    let most = largest.iter().map(|(trial, _)| trial.nodes).fold(1, usize::max);
    for (index, (trial, is_lower_bound)) in largest.iter().enumerate() {
        let top = TOP + index * SERVER_HEIGHT;
        let length = trial.nodes * LONGEST_BAR / most;
        let nodes = format!("{}{} nodes", if *is_lower_bound { "at least " } else { "" }, trial.nodes);
        let Trial { total, request, .. } = trial;
        let usage = format!(
            "{:.2} cores before the kill and {:.2} after it, peak memory {:.0} MB, p99 {} ms",
            total.cores,
            total.cores_after_kill,
            total.peak_memory,
            request.as_millis()
        );
        elements.extend([
            text("ratio", MARGIN, top, "start", &escaped(&results.labels[index])),
            format!(r#"<rect class="bar" x="{MARGIN}" y="{}" width="{length}" height="26"/>"#, top + 8),
            text("title", MARGIN + length + 8, top + 27, "start", &nodes),
            text("note", MARGIN, top + 50, "start", &usage),
        ]);
    }

    for (index, note) in results.settings.iter().chain([&results.machine.to_string()]).enumerate() {
        elements.push(text("note", MARGIN, bottom + index * NOTE_HEIGHT, "start", &escaped(note)));
    }
    elements.join("\n") + "\n</svg>\n"
}

fn header(title: &str, subtitle: &str, height: usize) -> Vec<String> {
    let size = format!(r#"width="{WIDTH}" height="{height}""#);
    vec![
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {WIDTH} {height}" role="img">"#
        ),
        format!("<title>{title}</title><style>{STYLE}</style>"),
        format!(r#"<rect class="page" {size} rx="6"/>"#),
        text("title", MARGIN, 30, "start", title),
        text("note", MARGIN, 50, "start", subtitle),
    ]
}

/// `scale` is the length of a bar with the ratio 1.
fn row(line: &Line, top: usize, scale: f64) -> Vec<String> {
    let baseline = top + 13;
    let first = quantity(line.values[0], line.unit);
    let last = quantity(line.values[line.values.len() - 1], line.unit);

    let mut elements = vec![
        text("name", AXIS - 8, baseline, "end", &line.title),
        text("note", ARROWS - 12, baseline, "end", &first),
        text("note", ARROWS, baseline, "middle", "→"),
        text("note", ARROWS + 12, baseline, "start", &last),
    ];

    if let Some(ratio) = line.last_ratio() {
        let length = (ratio * scale).round() as usize;
        elements.push(format!(r#"<rect class="bar" x="{AXIS}" y="{top}" width="{length}" height="17"/>"#));
        // Never on the line of equality.
        let end = AXIS + length.max(scale.round() as usize);
        elements.push(text("ratio", end + 6, baseline, "start", &format!("{ratio:.1}×")));
    }
    elements
}

fn quantity(value: f64, unit: &str) -> String {
    if unit == "µs" && value >= 10_000.0 {
        return format!("{} ms", number(value / 1000.0));
    }
    format!("{} {unit}", number(value))
}

fn text(class: &str, x: usize, y: usize, anchor: &str, content: &str) -> String {
    format!(r#"<text class="{class}" x="{x}" y="{y}" text-anchor="{anchor}">{content}</text>"#)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::results::tests::example;

    #[test]
    fn bars_are_proportional_and_labels_are_escaped() {
        let svg = svg(&example());

        assert_eq!(svg.matches(r#"<rect class="bar""#).count(), 2);
        assert!(svg.contains(r#"width="270""#) && svg.contains(r#"width="90""#), "{svg}");
        assert!(svg.contains("a&lt;b") && !svg.contains("a<b"), "{svg}");
    }

    #[test]
    fn long_times_are_in_milliseconds() {
        assert_eq!(quantity(9560.0, "µs"), "9560 µs");
        assert_eq!(quantity(37_200.0, "µs"), "37.2 ms");
        assert_eq!(quantity(12_000.0, "MB"), "12000 MB");
    }
}
