//! Horizontal bars, one for each row.

use crate::canvas::{document, line, rectangle, text, tooltip};
use std::fmt;
use svg::Node;

const WIDTH: f64 = 800.0;
const MARGIN: f64 = 16.0;
const NOTE_HEIGHT: f64 = 16.0;
const ROW_HEIGHT: f64 = 24.0;
/// Left edge of the bars. A name of 40 letters fits before it, even in a font as wide as DejaVu Sans.
const AXIS: f64 = 300.0;
/// Length of the longest bar. Its label and its remark follow.
const LONGEST: f64 = 270.0;

/// A bar chart.
#[derive(Clone, Debug, Default)]
pub struct Bars {
    /// What the bars show.
    pub title: String,
    /// Lines below the title.
    pub notes: Vec<String>,
    /// From the top.
    pub bars: Vec<Bar>,
    /// A value that a line across all bars marks, and its label.
    pub reference: Option<(f64, String)>,
    /// A line below the bars.
    pub footer: String,
}

/// A row of a bar chart.
#[derive(Clone, Debug)]
pub struct Bar {
    /// Shown before the bar.
    pub name: String,
    /// Its length. A value that is absent or not finite has no bar.
    pub value: Option<f64>,
    /// Shown after the bar.
    pub label: String,
    /// Shown at the right edge.
    pub remark: String,
}

impl Bar {
    fn length(&self) -> Option<f64> {
        self.value.filter(|value| value.is_finite()).map(|value| value.max(0.0))
    }
}

impl fmt::Display for Bars {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let top = 60.0 + self.notes.len() as f64 * NOTE_HEIGHT;
        let bottom = top + self.bars.len() as f64 * ROW_HEIGHT;
        let reference = self.reference.as_ref().map_or(0.0, |(value, _)| *value);
        let largest = self.bars.iter().filter_map(Bar::length).fold(reference, f64::max);
        let pixels = |value: f64| if largest > 0.0 { value / largest * LONGEST } else { 0.0 };

        let mut svg = document(&self.title, WIDTH, bottom + 48.0).add(tooltip(&self.title));
        svg.append(text("heading", [MARGIN, 30.0], &self.title));
        for (index, note) in self.notes.iter().enumerate() {
            svg.append(text("", [MARGIN, 52.0 + index as f64 * NOTE_HEIGHT], note));
        }

        for (index, bar) in self.bars.iter().enumerate() {
            let y = top + index as f64 * ROW_HEIGHT;
            svg.append(text("name end", [AXIS - 8.0, y + 13.0], &bar.name));
            svg.append(text("end", [WIDTH - MARGIN, y + 13.0], &bar.remark));

            let Some(length) = bar.length() else { continue };
            svg.append(rectangle("bar blue", [AXIS, y], [pixels(length), 17.0]));
            // The label is never on the line of the reference.
            svg.append(text("strong", [AXIS + pixels(length.max(reference)) + 6.0, y + 13.0], &bar.label));
        }

        if let Some((value, label)) = &self.reference {
            let x = AXIS + pixels(*value);
            svg.append(line("dashed orange", [x, top - 6.0], [x, bottom]));
            svg.append(text("middle", [x, bottom + 12.0], label));
        }
        svg.append(text("", [MARGIN, bottom + 34.0], &self.footer));
        writeln!(f, "{svg}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bars_are_proportional() {
        let bar = |value| Bar { name: String::new(), value, label: String::new(), remark: String::new() };
        let bars = [Some(6.0), None, Some(f64::INFINITY), Some(2.0)].map(bar).to_vec();
        let svg = Bars { bars, ..Bars::default() }.to_string();

        assert_eq!(svg.matches("class=\"bar blue\"").count(), 2);
        assert!(svg.contains("width=\"270\"") && svg.contains("width=\"90\""), "{svg}");
    }
}
