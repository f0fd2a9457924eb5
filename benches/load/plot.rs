//! HTML page with plots over time, without external resources.

use crate::measure::{Measured, Sample};
use std::fmt::Write;

const WIDTH: f64 = 560.0;
const HEIGHT: f64 = 190.0;
/// Margins for axis labels, and for the names of curves.
const LEFT: f64 = 50.0;
const RIGHT: f64 = 20.0;
const ABOVE: f64 = 20.0;
const BELOW: f64 = 28.0;
/// Approximate number of grid lines.
const LINES: f64 = 5.0;

/// A line in a plot.
pub(crate) struct Curve {
    pub(crate) name: &'static str,
    /// CSS class, which has its color.
    pub(crate) class: &'static str,
    /// Seconds since the start, and value.
    pub(crate) points: Vec<(f64, f64)>,
}

/// Renders the page of a load test.
pub(crate) fn page(measured: &Measured, table: &str) -> String {
    let curve = |name, class, value: fn(&Sample) -> f64| {
        let points = measured.samples.iter().map(|sample| (sample.at, value(sample))).collect();
        Curve { name, class, points }
    };

    let latencies = [curve("p99", "b", |sample| sample.p99), curve("p50", "a", |sample| sample.p50)];
    let mut plots = vec![
        plot("Latency, ms", &latencies),
        plot(&format!("{} per second", measured.what), &[curve("rate", "a", |sample| sample.rate)]),
    ];
    if measured.cpu.is_some() {
        plots.push(plot("CPU usage, cores", &[curve("cores", "a", |sample| sample.cpu)]));
        plots.push(plot(
            "Resident memory, MB",
            &[curve("resident", "a", |sample| sample.resident as f64 / 1e6)],
        ));
    }
    page_of(&measured.title, table, &plots)
}

/// Renders a page with a table and the results of [`plot`].
pub(crate) fn page_of(title: &str, table: &str, plots: &[String]) -> String {
    let title = escaped(title);
    let table = escaped(table);
    format!("{HEAD}<h1>{title}</h1><pre>{table}</pre><main>{}</main></body></html>\n", plots.concat())
}

pub(crate) fn plot(title: &str, curves: &[Curve]) -> String {
    let points = || curves.iter().flat_map(|curve| &curve.points);
    let most = points().map(|(_, value)| *value).fold(0.0, f64::max);
    let step = step(most / LINES);
    let top = (most / step).ceil().max(1.0) * step;
    let end = points().map(|(at, _)| *at).fold(1.0, f64::max);
    let x = |at: f64| LEFT + at / end * (WIDTH - LEFT - RIGHT);
    let y = |value: f64| (HEIGHT - BELOW) - value / top * (HEIGHT - BELOW - ABOVE);
    let mut svg = format!(
        "<section><h2>{}</h2><svg viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" aria-label=\"{0} over time\">",
        escaped(title)
    );
    for line in 0..=(top / step).round() as u32 {
        let value = f64::from(line) * step;
        let at = y(f64::from(line) * step);
        let _ = write!(
            svg,
            "<line class=\"g\" x1=\"{LEFT}\" x2=\"{}\" y1=\"{at:.1}\" y2=\"{at:.1}\"/><text x=\"{}\" y=\"{:.1}\" text-anchor=\"end\">{}</text>",
            WIDTH - RIGHT,
            LEFT - 6.0,
            at + 4.0,
            short(value)
        );
    }
    let (unit, size) = time_unit(end);
    let seconds = self::step(end / size / 8.0).max(1.0) * size;
    for tick in 0..=(end / seconds) as u32 {
        let at = f64::from(tick) * seconds;
        let _ = write!(
            svg,
            "<text x=\"{:.1}\" y=\"{}\" text-anchor=\"middle\">{} {unit}</text>",
            x(at),
            HEIGHT - 8.0,
            short(at / size)
        );
    }
    for (place, Curve { name, class, points }) in curves.iter().enumerate() {
        let points: Vec<String> =
            points.iter().map(|(at, value)| format!("{:.1},{:.1}", x(*at), y(*value))).collect();
        let _ = write!(
            svg,
            "<polyline class=\"{class}\" points=\"{}\"/><text class=\"{class}\" x=\"{}\" y=\"12\" text-anchor=\"end\">{name}</text>",
            points.join(" "),
            WIDTH - RIGHT - 120.0 * (curves.len() - 1 - place) as f64
        );
    }
    svg.push_str("</svg></section>");
    svg
}

/// Name and seconds of the unit for an axis of this length.
fn time_unit(seconds: f64) -> (&'static str, f64) {
    match seconds {
        ..300.0 => ("s", 1.0),
        ..18_000.0 => ("min", 60.0),
        _ => ("h", 3600.0),
    }
}

/// Rounds up to 1, 2, 5, 10, ...
fn step(rough: f64) -> f64 {
    if rough <= 0.0 {
        return 1.0;
    }
    let power = 10f64.powf(rough.log10().floor());
    [1.0, 2.0, 5.0, 10.0].map(|digit| digit * power).into_iter().find(|step| *step >= rough).unwrap_or(power)
}

fn short(value: f64) -> String {
    if value >= 10.0 || value == value.trunc() { format!("{value:.0}") } else { format!("{value:.2}") }
}

pub(crate) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

const HEAD: &str = "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\"><title>Load</title><style>
:root{color-scheme:light dark;--text:#1c2733;--grid:#d6dde5;--a:#1769aa;--b:#c2501e;--back:#fff}
@media(prefers-color-scheme:dark){:root{--text:#dbe4ee;--grid:#334150;--a:#6bb3ee;--b:#f09a6a;--back:#10161d}}
body{font:15px/1.5 system-ui,sans-serif;color:var(--text);background:var(--back);max-width:1160px;margin:2em auto;padding:0 1em}
main{display:grid;grid-template-columns:repeat(auto-fill,minmax(min(480px,100%),1fr));gap:0 2em}
h1{font-size:1.3em}h2{font-size:1em;margin:1.4em 0 .2em}pre{overflow-x:auto;font-size:12.5px}
svg{width:100%;height:auto}svg text{font-size:11px;fill:var(--text)}.g{stroke:var(--grid)}
polyline{fill:none;stroke-width:1.8}polyline.a{stroke:var(--a)}polyline.b{stroke:var(--b)}
svg text.a{fill:var(--a)}svg text.b{fill:var(--b)}
</style></head><body>";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grid_lines_are_at_round_numbers() {
        for (rough, want) in [(0.0, 1.0), (0.03, 0.05), (1.0, 1.0), (1.1, 2.0), (23.0, 50.0), (60.0, 100.0)] {
            assert!((step(rough) - want).abs() < 1e-9, "{rough}");
        }
    }

    #[test]
    fn plot_has_a_point_per_sample_and_escapes_html() {
        let points = vec![(1.0, 2.0), (2.0, 4.0), (3.0, 6.0)];
        let plot = plot("a < b", &[Curve { name: "p99", class: "b", points }]);
        assert!(plot.contains("a &lt; b") && !plot.contains("a < b"));
        let points = plot.split("points=\"").nth(1).unwrap().split('"').next().unwrap();
        assert_eq!(points.split(' ').count(), 3);
        assert!(!plot.contains("NaN") && !plot.contains("inf"), "{plot}");
        let empty = self::plot("empty", &[Curve { name: "p99", class: "b", points: Vec::new() }]);
        assert!(!empty.contains("NaN") && !empty.contains("inf"), "{empty}");
    }
}
