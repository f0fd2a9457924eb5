//! The shapes and the styles that all pictures share. Coordinates are pixels from the top left corner.

use std::fmt;
use svg::Document;
use svg::node::element::{Line, Rectangle, Style, Text, Title};

/// Each rule names the class `plot`, because the styles of an inline picture apply to the whole page.
const STYLE: &str = include_str!("style.css");

/// A color that is readable in both themes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Color {
    /// For the main value.
    Blue,
    /// For a second value.
    Purple,
    /// For a third value.
    Green,
    /// For warnings.
    Orange,
    /// For failures.
    Red,
    /// For what other values are drawn over.
    Gray,
}

impl Color {
    /// Colors for any number of values of the same kind. They repeat after five.
    pub fn cycle() -> impl Iterator<Item = Color> {
        [Color::Blue, Color::Purple, Color::Green, Color::Orange, Color::Gray].into_iter().cycle()
    }
}

/// The CSS class.
impl fmt::Display for Color {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Color::Blue => "blue",
            Color::Purple => "purple",
            Color::Green => "green",
            Color::Orange => "orange",
            Color::Red => "red",
            Color::Gray => "gray",
        })
    }
}

/// An empty picture. Screen readers read the `description`.
pub(crate) fn document(description: &str, width: f64, height: f64) -> Document {
    Document::new()
        .set("class", "plot")
        .set("role", "img")
        .set("aria-label", description)
        .set("viewBox", (0, 0, width, height))
        .set("width", width)
        .set("height", height)
        .add(Style::new(STYLE))
        .add(rectangle("paper", [0.0, 0.0], [width, height]).set("rx", 6))
}

/// A text on the baseline `y`. It starts at `x`, unless it has the class `middle` or `end`.
pub(crate) fn text(class: &str, [x, y]: [f64; 2], content: &str) -> Text {
    Text::new(content).set("class", class).set("x", round(x)).set("y", round(y))
}

pub(crate) fn rectangle(class: &str, [x, y]: [f64; 2], [width, height]: [f64; 2]) -> Rectangle {
    let rectangle = Rectangle::new().set("class", class).set("x", round(x)).set("y", round(y));
    rectangle.set("width", round(width)).set("height", round(height))
}

pub(crate) fn line(class: &str, [x1, y1]: [f64; 2], [x2, y2]: [f64; 2]) -> Line {
    let line = Line::new().set("class", class).set("x1", round(x1)).set("y1", round(y1));
    line.set("x2", round(x2)).set("y2", round(y2))
}

/// What a browser shows while the pointer rests on the parent element.
pub(crate) fn tooltip(content: &str) -> Title {
    Title::new(content)
}

/// An estimate, because only the browser knows the font.
pub(crate) fn text_width(content: &str) -> f64 {
    content.chars().count() as f64 * 7.0
}

/// More digits would only make the file larger.
pub(crate) fn round(pixels: f64) -> f64 {
    debug_assert!(pixels.is_finite(), "values that are not finite are never drawn");
    (pixels * 10.0).round() / 10.0
}
