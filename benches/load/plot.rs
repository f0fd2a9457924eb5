//! The plots of a load test.

use crate::measure::{Measured, Sample};
use pintle_plot::{Color, Panel, Scale, Series, Timeline};

/// Renders the page of a load test.
pub(crate) fn page(measured: &Measured, table: &str) -> String {
    let line = |name: &str, color, value: fn(&Sample) -> f64| {
        Series::line(name, color, measured.samples.iter().map(|sample| (sample.at, value(sample))))
    };
    let latencies = [line("p50", Color::Blue, |it| it.p50), line("p99", Color::Purple, |it| it.p99)];
    let rate = line(measured.what, Color::Blue, |it| it.rate);

    let mut panels = vec![
        Panel::new("Latency", Scale::Milliseconds, latencies),
        Panel::new("Per second", Scale::Linear, [rate]),
    ];
    if measured.cpu.is_some() {
        let resident = line("resident", Color::Blue, |it| it.resident as f64 / 1e6);
        panels.push(Panel::new("CPU usage", Scale::Linear, [line("cores", Color::Blue, |it| it.cpu)]));
        panels.push(Panel::new("Memory, MB", Scale::Linear, [resident]));
    }
    pintle_plot::page(&measured.title, table, [Timeline { panels, ..Timeline::default() }])
}
