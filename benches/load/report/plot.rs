//! The plots of a load test, on one time axis that has its incidents.

use super::Details;
use crate::measure::{Measured, ProcessUsage, Sample};
use pintle_plot::{Color, Mark, Panel, Scale, Series, Timeline};

pub(super) fn page(measured: &Measured, table: &str) -> String {
    let line = |name: &str, color, value: &dyn Fn(&Sample) -> Option<f64>| {
        Series::line(name, color, measured.samples.iter().map(|sample| (sample.at, value(sample))))
    };
    let of_processes = |value: fn(&Sample, usize) -> f64| {
        let processes = measured.processes.iter().zip(Color::cycle()).enumerate();
        let series = |(index, (process, color)): (usize, (&ProcessUsage, Color))| {
            line(&process.name, color, &|sample| Some(value(sample, index)))
        };
        processes.map(series).collect::<Vec<_>>()
    };

    let latencies = [
        line("delay of the generator", Color::Gray, &|it| Some(it.generator_delay)),
        line("max", Color::Orange, &|it| it.max),
        line("p99", Color::Purple, &|it| it.p99),
        line("p50", Color::Blue, &|it| it.p50),
    ];
    let rate = line(measured.what, Color::Blue, &|it| Some(it.per_second));
    let mut panels = vec![
        Panel::new("Latency", Scale::Milliseconds, latencies),
        Panel::new("Per second", Scale::Linear, [rate]),
    ];

    // Beside the deliveries to thousands of watchers, a few failed writes would not be visible.
    if measured.samples.iter().any(|sample| sample.failures_per_second > 0.0) {
        let failures = line("failures", Color::Red, &|it| Some(it.failures_per_second));
        panels.push(Panel::new("Failures per second", Scale::Linear, [failures]));
    }

    let mut cores = of_processes(|sample, index| sample.cores_by_process[index]);
    cores.push(line("generator", Color::Red, &|it| Some(it.generator_cores)));
    panels.push(Panel::new("Cores", Scale::Linear, cores));
    if !measured.processes.is_empty() {
        let memory = of_processes(|sample, index| sample.resident_bytes_by_process[index] as f64 / 1e6);
        panels.push(Panel::new("Memory, MB", Scale::Linear, memory));
    }

    pintle_plot::page(
        &measured.title,
        table,
        [Timeline { panels, marks: marks(measured), ..Timeline::default() }],
    )
}

fn marks(measured: &Measured) -> Vec<Mark> {
    let mut marks: Vec<Mark> =
        measured.incidents.iter().map(|it| Mark::event(it.at, &it.what, Color::Red)).collect();

    if let Some(Details::Watch(watch)) = &measured.details {
        for step in watch.search.iter().flat_map(|search| &search.steps) {
            let color = if step.passed { Color::Green } else { Color::Orange };
            marks.push(Mark::span(
                step.at,
                step.at + step.seconds,
                format!("{:.0}/s", step.events_per_second),
                color,
            ));
        }
    }
    marks
}
