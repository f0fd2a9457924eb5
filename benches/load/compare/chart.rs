//! The bar chart of the costs.

use super::results::{Line, Results, number};
use pintle_plot::{Bar, Bars};

pub(super) fn svg(results: &Results) -> String {
    let first = &results.labels[0];
    let last = &results.labels[results.labels.len() - 1];
    let explanation =
        "A longer bar is a larger saving. Times are the CPU time of all server processes for one operation.";

    let chart = Bars {
        title: format!("Cost of {first}, divided by that of {last}"),
        notes: [explanation.to_owned()].into_iter().chain(results.settings.clone()).collect(),
        bars: results.lines.iter().map(bar).collect(),
        reference: Some((1.0, "equal".to_owned())),
        footer: results.machine.to_string(),
    };
    chart.to_string()
}

fn bar(line: &Line) -> Bar {
    let [first, last] = [0, line.values.len() - 1].map(|index| quantity(line.values[index], line.unit));
    let value = line.last_ratio();
    Bar {
        name: line.title.clone(),
        value,
        label: value.map(|ratio| format!("{ratio:.1}×")).unwrap_or_default(),
        remark: format!("{first} → {last}"),
    }
}

fn quantity(value: f64, unit: &str) -> String {
    if unit == "µs" && value >= 10_000.0 {
        return format!("{} ms", number(value / 1000.0));
    }
    format!("{} {unit}", number(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::results::tests::example;

    #[test]
    fn bars_are_proportional_and_labels_are_escaped() {
        let svg = svg(&example());

        assert_eq!(svg.matches(r#"class="bar blue""#).count(), 2);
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
