//! A bar chart of the ratios between the first and the last server, as SVG for light and dark pages.

use super::results::{Results, number};
use crate::plot::escaped;

const WIDTH: usize = 760;
const ROW_HEIGHT: usize = 24;
const TITLE_HEIGHT: usize = 44;
/// Left edge of the bars.
const AXIS: usize = 210;
/// Length of the longest bar; its label follows.
const BAR_MAX: f64 = 340.0;

const STYLE: &str = "text{font:13px system-ui,sans-serif;fill:#1c2733}.title{font-size:15px;font-weight:600}\
    .note{fill:#5b6775;font-size:12px}.bar{fill:#1769aa}.page{fill:#fff}\
    @media(prefers-color-scheme:dark){text{fill:#dbe4ee}.note{fill:#9aa7b5}.bar{fill:#6bb3ee}.page{fill:#10161d}}";

pub(super) fn svg(results: &Results) -> String {
    let last = results.labels.len() - 1;
    let title = escaped(&format!("Cost of {}, as a multiple of {}", results.labels[0], results.labels[last]));
    let height = TITLE_HEIGHT + (results.lines.len() + 1) * ROW_HEIGHT + 8;

    let mut elements = vec![
        format!(r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" role="img">"#),
        format!("<title>{title}</title><style>{STYLE}</style>"),
        format!(r#"<rect class="page" width="{WIDTH}" height="{height}"/>"#),
        format!(r#"<text class="title" x="12" y="26">{title}</text>"#),
    ];

    for (row, line) in results.lines.iter().enumerate() {
        let top = TITLE_HEIGHT + row * ROW_HEIGHT;
        let baseline = top + 13;
        elements.push(format!(
            r#"<text x="{}" y="{baseline}" text-anchor="end">{}</text>"#,
            AXIS - 8,
            line.title
        ));

        let Some(ratio) = line.last_ratio() else { continue };
        let length = (ratio / results.largest_ratio() * BAR_MAX).ceil() as usize;
        let values = format!("{} / {} {}", number(line.values[0]), number(line.values[last]), line.unit);
        elements.push(format!(r#"<rect class="bar" x="{AXIS}" y="{top}" width="{length}" height="17"/>"#));
        elements.push(format!(
            r#"<text x="{}" y="{baseline}">{ratio:.1}× <tspan class="note" dx="6">{values}</tspan></text>"#,
            AXIS + length + 6
        ));
    }

    let machine = escaped(&results.machine.to_string());
    elements.push(format!(r#"<text class="note" x="12" y="{}">{machine}</text>"#, height - 12));
    elements.push("</svg>\n".to_owned());
    elements.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::results::tests::example;

    #[test]
    fn bars_are_proportional_and_labels_are_escaped() {
        let svg = svg(&example());

        assert_eq!(svg.matches(r#"<rect class="bar""#).count(), 2);
        assert!(svg.contains(r#"width="340""#) && svg.contains(r#"width="114""#), "{svg}");
        assert!(svg.contains("a&lt;b") && !svg.contains("a<b"), "{svg}");
    }
}
