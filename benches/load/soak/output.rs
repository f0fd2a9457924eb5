//! The report of a soak test as a page with plots, and as JSON.

use pintle_meta::value::to_pretty_json;
use pintle_meta::{Map, Value};
use pintle_plot::{Color, Panel, Scale, Series, Timeline};
use pintle_soak::{Report, Row, Verdict};
use std::collections::BTreeMap;

pub(super) fn page(title: &str, table: &str, report: &Report) -> String {
    pintle_plot::page(title, table, report.rows.iter().map(plot_of))
}

pub(super) fn json(title: &str, report: &Report, failures: &BTreeMap<String, u64>) -> Vec<u8> {
    let quantities = report.rows.iter().map(|row| (row.series.quantity.name().into(), json_of(row)));
    let failures =
        failures.iter().map(|(words, count)| (words.as_str().into(), Value::Int(count.cast_signed())));

    let mut map = Map::new();
    map.insert("title", title);
    map.insert("verdict", word(report.verdict()));
    map.insert("failures", Value::Map(failures.collect()));
    map.insert("quantities", Value::Map(quantities.collect()));
    to_pretty_json(&Value::Map(map))
}

fn plot_of(row: &Row) -> Timeline {
    let samples = row.series.values().map(|(at, value)| (at.as_secs_f64(), row.in_unit(value)));
    let parts = row.trend.parts.iter();
    let levels =
        parts.flat_map(|part| [part.from, part.to].map(|at| (at.as_secs_f64(), row.in_unit(part.level))));

    let series = [
        Series::line("samples", Color::Blue, samples),
        Series::line("level of each part", Color::Orange, levels),
    ];
    let panel = Panel::new(format!("{}: {}", row.title(), row.conclusion()), Scale::Linear, series);
    Timeline { panels: vec![panel], ..Timeline::default() }
}

/// In bytes and seconds.
fn json_of(row: &Row) -> Value {
    let sample = |(at, value): (std::time::Duration, f64)| {
        Value::from([("at", Value::Float(at.as_secs_f64())), ("value", Value::Float(value))])
    };

    Value::from([
        ("verdict", word(row.trend.verdict).into()),
        ("judged", row.is_judged.into()),
        ("levels", row.trend.parts.iter().map(|part| Value::Float(part.level)).collect()),
        ("tolerance", Value::Float(row.trend.tolerance)),
        ("samples", row.series.values().map(sample).collect()),
    ])
}

fn word(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Level => "level",
        Verdict::Rises => "rises",
        Verdict::Unknown(_) => "unknown",
    }
}
