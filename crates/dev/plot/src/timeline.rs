//! Values and events on one time axis. All times are seconds since the start.
//!
//! ```text
//!            mark          mark
//! panel   ___|/\___________|###|___
//! panel   ___|_____________|###|___
//!         0:00     0:10     0:20
//! lane    ---o-------------#####---
//! ```

use crate::axis::{Axis, Scale, time_labels};
use crate::canvas::{Color, document, line, rectangle, round, text, text_width, tooltip};
use std::fmt::{self, Write};
use svg::node::element::{Anchor, Circle, Group, Path};
use svg::{Document, Node};

const WIDTH: f64 = 1000.0;
const MARGIN: f64 = 16.0;
/// The least room for the labels of axes and lanes.
const LEFT_MIN: f64 = 70.0;
const RIGHT: f64 = WIDTH - 24.0;
/// Room above each panel, for its title and its legend.
const PANEL_HEADER: f64 = 40.0;
const PANEL_HEIGHT: f64 = 130.0;
const TIME_AXIS_HEIGHT: f64 = 30.0;
const ROW_HEIGHT: f64 = 18.0;
/// Most rows for the labels of marks. A mark whose label fits in none has only a tooltip.
const LABEL_ROWS_MAX: usize = 4;

/// Panels above each other, and lanes below them. The time axis ends with the last thing that is drawn.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// From the top.
    pub panels: Vec<Panel>,
    /// Drawn across all panels, with their labels above them.
    pub marks: Vec<Mark>,
    /// From the top.
    pub lanes: Vec<Lane>,
    /// Texts for the pointer, across all panels.
    pub tooltips: Vec<Tooltip>,
}

/// Series with the same unit.
#[derive(Clone, Debug)]
pub struct Panel {
    /// With the unit, if the scale is linear.
    pub title: String,
    /// Of the vertical axis.
    pub scale: Scale,
    /// Later ones are drawn over earlier ones.
    pub series: Vec<Series>,
}

/// One value over time.
#[derive(Clone, Debug)]
pub struct Series {
    /// Its name in the legend.
    pub name: String,
    /// Its color.
    pub color: Color,
    /// How it is drawn.
    pub shape: Shape,
    /// Times in rising order, and values. A value that is absent or not finite leaves a gap.
    pub points: Vec<(f64, Option<f64>)>,
}

/// How a series is drawn.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    /// A line through the points.
    Line,
    /// A column that begins at each point. Any value above zero is visible.
    Columns {
        /// The width of a column.
        seconds: f64,
    },
}

/// An event, or a span of time.
#[derive(Clone, Debug)]
pub struct Mark {
    /// When it began.
    pub from: f64,
    /// When it ended; `None` for an event.
    pub to: Option<f64>,
    /// What happened. In a lane, it is only a tooltip.
    pub label: String,
    /// Its color.
    pub color: Color,
    /// Where a click leads, such as `#details`.
    pub link: Option<String>,
}

/// A row of marks below the time axis.
#[derive(Clone, Debug)]
pub struct Lane {
    /// Shown at its left.
    pub name: String,
    /// Events are dots, and spans are bars.
    pub marks: Vec<Mark>,
}

/// A text that appears while the pointer is between two times.
#[derive(Clone, Debug)]
pub struct Tooltip {
    /// The earlier time.
    pub from: f64,
    /// The later time.
    pub to: f64,
    /// The text.
    pub text: String,
}

impl Panel {
    /// A panel with these series.
    pub fn new(title: impl Into<String>, scale: Scale, series: impl IntoIterator<Item = Series>) -> Panel {
        Panel { title: title.into(), scale, series: series.into_iter().collect() }
    }
}

impl Series {
    /// A line. A value is an `f64`, or an `Option<f64>` if the line has gaps.
    pub fn line<V: Into<Option<f64>>>(
        name: impl Into<String>,
        color: Color,
        points: impl IntoIterator<Item = (f64, V)>,
    ) -> Series {
        let points = points.into_iter().map(|(at, value)| (at, value.into())).collect();
        Series { name: name.into(), color, shape: Shape::Line, points }
    }

    /// Columns that are `seconds` wide.
    pub fn columns(
        name: impl Into<String>,
        color: Color,
        seconds: f64,
        points: impl IntoIterator<Item = (f64, f64)>,
    ) -> Series {
        Series { shape: Shape::Columns { seconds }, ..Series::line(name, color, points) }
    }

    /// The runs of points between the gaps.
    fn stretches(&self) -> impl Iterator<Item = impl Iterator<Item = (f64, f64)>> {
        let stretches = self.points.split(|(_, value)| !value.is_some_and(f64::is_finite));
        stretches.map(|stretch| stretch.iter().filter_map(|(at, value)| Some((*at, (*value)?))))
    }

    fn end(&self) -> f64 {
        let last = self.points.last().map_or(0.0, |(at, _)| *at);
        match self.shape {
            Shape::Line => last,
            Shape::Columns { seconds } => last + seconds,
        }
    }
}

impl Mark {
    /// Something that happened at one time.
    pub fn event(at: f64, label: impl Into<String>, color: Color) -> Mark {
        Mark { from: at, to: None, label: label.into(), color, link: None }
    }

    /// Something that lasted.
    pub fn span(from: f64, to: f64, label: impl Into<String>, color: Color) -> Mark {
        Mark { to: Some(to), ..Mark::event(from, label, color) }
    }

    /// Adds the tooltip and the link to the shape of this mark.
    fn wrap(&self, shape: Box<dyn Node>) -> Box<dyn Node> {
        match &self.link {
            Some(link) => {
                Anchor::new().set("href", link.as_str()).add(tooltip(&self.label)).add(shape).into()
            }
            None => Group::new().add(tooltip(&self.label)).add(shape).into(),
        }
    }
}

impl fmt::Display for Timeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = TimeAxis::of(self);
        let labels = time.place_labels(&self.marks);
        let top = labels.iter().map(|label| label.baseline + 4.0).fold(0.0, f64::max);
        let bottom = top + self.panels.len() as f64 * (PANEL_HEADER + PANEL_HEIGHT);
        let lanes_top = bottom + TIME_AXIS_HEIGHT;

        let titles: Vec<&str> = self.panels.iter().map(|panel| panel.title.as_str()).collect();
        let height = lanes_top + self.lanes.len() as f64 * ROW_HEIGHT + 4.0;
        let mut svg = document(&format!("Over time: {}", titles.join("; ")), WIDTH, height);

        for (index, panel) in self.panels.iter().enumerate() {
            time.draw_panel(&mut svg, panel, top + (index + 1) as f64 * (PANEL_HEADER + PANEL_HEIGHT));
        }
        for Tooltip { from, to, text } in &self.tooltips {
            let size = [time.width(*from, *to), bottom - top];
            svg.append(rectangle("hover", [time.x(*from), top], size).add(tooltip(text)));
        }
        for mark in &self.marks {
            time.draw_mark(&mut svg, mark, top, bottom);
        }
        for Label { mark, x, baseline } in labels {
            svg.append(text(&format!("colored {}", mark.color), [x, baseline], &mark.label));
        }
        time.draw(&mut svg, bottom);
        for (index, lane) in self.lanes.iter().enumerate() {
            time.draw_lane(&mut svg, lane, lanes_top + index as f64 * ROW_HEIGHT + 5.0);
        }
        svg.fmt(f)
    }
}

/// The horizontal axis, which all parts of a timeline are drawn along.
struct TimeAxis {
    left: f64,
    seconds: f64,
}

/// Where the label of a mark is.
struct Label<'a> {
    mark: &'a Mark,
    x: f64,
    baseline: f64,
}

impl TimeAxis {
    fn of(timeline: &Timeline) -> TimeAxis {
        let series = timeline.panels.iter().flat_map(|panel| &panel.series);
        let marks = timeline.marks.iter().chain(timeline.lanes.iter().flat_map(|lane| &lane.marks));
        let ends = series.map(Series::end).chain(marks.map(|mark| mark.to.unwrap_or(mark.from)));

        let names = timeline.lanes.iter().map(|lane| text_width(&lane.name) + MARGIN);
        TimeAxis { left: names.fold(LEFT_MIN, f64::max).min(WIDTH / 3.0), seconds: ends.fold(1.0, f64::max) }
    }

    fn x(&self, time: f64) -> f64 {
        self.left + (RIGHT - self.left) * (time / self.seconds).clamp(0.0, 1.0)
    }

    /// Even the shortest span is visible.
    fn width(&self, from: f64, to: f64) -> f64 {
        (self.x(to) - self.x(from)).max(1.0)
    }

    /// Puts each label into the first row in which it overlaps no other.
    fn place_labels<'a>(&self, marks: &'a [Mark]) -> Vec<Label<'a>> {
        let mut marks: Vec<&Mark> = marks.iter().filter(|mark| !mark.label.is_empty()).collect();
        marks.sort_by(|a, b| a.from.total_cmp(&b.from));

        let mut row_ends = [f64::MIN; LABEL_ROWS_MAX];
        let place = |mark: &'a Mark| {
            let width = text_width(&mark.label);
            let x = self.x(mark.from).min(WIDTH - width);
            let row = row_ends.iter().position(|end| *end < x)?;
            row_ends[row] = x + width;
            Some(Label { mark, x, baseline: (row + 1) as f64 * ROW_HEIGHT })
        };
        marks.into_iter().filter_map(place).collect()
    }

    fn draw(&self, svg: &mut Document, y: f64) {
        for (seconds, label) in time_labels(self.seconds) {
            let x = self.x(seconds);
            svg.append(line("grid", [x, y], [x, y + 5.0]));
            svg.append(text("middle", [x, y + 18.0], &label));
        }
    }

    fn draw_panel(&self, svg: &mut Document, panel: &Panel, bottom: f64) {
        let header = bottom - PANEL_HEIGHT - 12.0;
        svg.append(text("strong", [MARGIN, header], &panel.title));

        let mut x = RIGHT;
        for Series { name, color, .. } in panel.series.iter().rev() {
            x -= text_width(name) + 26.0;
            svg.append(rectangle(&color.to_string(), [x + 8.0, header - 7.0], [14.0, 6.0]));
            svg.append(text("", [x + 26.0, header], name));
        }

        let values = panel.series.iter().flat_map(Series::stretches).flatten().map(|(_, value)| value);
        let axis = Axis::up_to(values.fold(0.0, f64::max), panel.scale);
        for (share, label) in axis.grid() {
            let y = bottom - PANEL_HEIGHT * share;
            svg.append(line("grid", [self.left, y], [RIGHT, y]));
            svg.append(text("end", [self.left - 8.0, y + 4.0], &label));
        }
        for series in &panel.series {
            self.draw_series(svg, series, &axis, bottom);
        }
    }

    fn draw_series(&self, svg: &mut Document, series: &Series, axis: &Axis, bottom: f64) {
        match series.shape {
            Shape::Line => {
                let mut path = String::new();
                for stretch in series.stretches() {
                    for (index, (at, value)) in stretch.enumerate() {
                        let [x, y] = [self.x(at), bottom - PANEL_HEIGHT * axis.share(value)].map(round);
                        // A single point is drawn as a line of no length.
                        let start = if index == 0 { format!("M{x} {y}") } else { String::new() };
                        write!(path, "{start}L{x} {y}").expect("a string accepts all text");
                    }
                }
                svg.append(Path::new().set("class", series.color.to_string()).set("d", path));
            }
            Shape::Columns { seconds } => {
                let class = format!("column {}", series.color);
                for (at, value) in series.stretches().flatten().filter(|(_, value)| *value > 0.0) {
                    let height = (PANEL_HEIGHT * axis.share(value)).max(1.5);
                    let size = [self.width(at, at + seconds), height];
                    svg.append(rectangle(&class, [self.x(at), bottom - height], size));
                }
            }
        }
    }

    fn draw_mark(&self, svg: &mut Document, mark: &Mark, top: f64, bottom: f64) {
        let x = self.x(mark.from);
        svg.append(mark.wrap(match mark.to {
            Some(to) => {
                let size = [self.width(mark.from, to), bottom - top];
                rectangle(&format!("span {}", mark.color), [x, top], size).into()
            }
            None => line(&format!("dashed {}", mark.color), [x, top], [x, bottom]).into(),
        }));
    }

    fn draw_lane(&self, svg: &mut Document, lane: &Lane, y: f64) {
        svg.append(text("end", [self.left - 8.0, y + 4.0], &lane.name));
        svg.append(line("grid", [self.left, y], [RIGHT, y]));

        for mark in &lane.marks {
            let class = mark.color.to_string();
            let x = self.x(mark.from);
            svg.append(mark.wrap(match mark.to {
                Some(to) => rectangle(&class, [x, y - 5.0], [self.width(mark.from, to), 10.0]).into(),
                None => Circle::new().set("class", class).set("cx", round(x)).set("cy", y).set("r", 5).into(),
            }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeline(series: Series) -> Timeline {
        Timeline { panels: vec![Panel::new("a < b", Scale::Linear, [series])], ..Timeline::default() }
    }

    #[test]
    fn line_has_gaps_where_values_are_absent_or_not_finite() {
        let values = [Some(1.0), Some(2.0), None, Some(3.0), Some(f64::NAN), Some(f64::INFINITY), Some(4.0)];
        let svg = timeline(Series::line("p99", Color::Blue, (0..).map(f64::from).zip(values))).to_string();

        let path = svg.split(" d=\"").nth(1).unwrap().split('"').next().unwrap();
        assert_eq!((path.matches('M').count(), path.matches('L').count()), (3, 4), "{path}");
    }

    #[test]
    fn empty_timeline_is_drawn_and_texts_are_escaped() {
        let svg = timeline(Series::columns("<i>", Color::Red, 1.0, [])).to_string();
        assert!(svg.contains("a &lt; b") && !svg.contains("a < b") && !svg.contains("<i>"), "{svg}");
    }

    #[test]
    fn labels_of_close_marks_do_not_overlap() {
        let marks = [50.0, 1.0, 1.1, 1.2, 1.3, 1.4].map(|at| Mark::event(at, "killed", Color::Red));
        let labels = TimeAxis { left: LEFT_MIN, seconds: 100.0 }.place_labels(&marks);

        let rows: Vec<_> =
            labels.iter().map(|label| (label.mark.from, label.baseline / ROW_HEIGHT)).collect();
        assert_eq!(rows, [(1.0, 1.0), (1.1, 2.0), (1.2, 3.0), (1.3, 4.0), (50.0, 1.0)]);
    }

    #[test]
    fn lane_has_dots_with_links_and_bars() {
        let dot = Mark { link: Some("#why".to_owned()), ..Mark::event(2.0, "violation", Color::Red) };
        let lane = Lane { name: "server".to_owned(), marks: vec![dot, Mark::span(0.0, 4.0, "", Color::Red)] };
        let svg = Timeline { lanes: vec![lane], ..Timeline::default() }.to_string();

        assert!(svg.contains("href=\"#why\"") && svg.contains("cx=\"523\""), "{svg}");
        assert!(svg.contains("width=\"906\""), "{svg}");
    }
}
