//! Where the values of an axis are, and its labels.

/// Approximate number of grid lines of a linear axis.
const LINES: f64 = 4.0;
/// Most labels of a time axis.
const TIME_LABELS_MAX: f64 = 12.0;
/// Distances between the labels of a time axis, in seconds.
const TIME_STEPS: [f64; 11] = [1.0, 2.0, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, 3600.0];

/// How values are spread over the height of a panel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scale {
    /// From zero to a round number.
    Linear,
    /// Milliseconds on a logarithmic axis, from 1 ms to a power of ten. Shorter times are drawn at the bottom.
    Milliseconds,
}

/// A vertical axis that has room for all values of its panel.
pub(crate) struct Axis {
    scale: Scale,
    /// The distance between grid lines: a difference if the scale is linear, and otherwise a factor.
    step: f64,
    steps: u32,
}

impl Axis {
    pub(crate) fn up_to(highest: f64, scale: Scale) -> Axis {
        match scale {
            Scale::Linear => {
                let step = round_up(highest / LINES);
                Axis { scale, step, steps: ((highest / step).ceil() as u32).max(1) }
            }
            Scale::Milliseconds => Axis { scale, step: 10.0, steps: (highest.log10().ceil() as u32).max(2) },
        }
    }

    /// The height of a value, from 0 to 1.
    pub(crate) fn share(&self, value: f64) -> f64 {
        let steps = match self.scale {
            Scale::Linear => value / self.step,
            Scale::Milliseconds => value.max(1.0).log(self.step),
        };
        (steps / f64::from(self.steps)).clamp(0.0, 1.0)
    }

    /// The height and the label of each grid line.
    pub(crate) fn grid(&self) -> impl Iterator<Item = (f64, String)> {
        (0..=self.steps).map(|line| {
            let label = match self.scale {
                Scale::Linear => number(f64::from(line) * self.step),
                Scale::Milliseconds if line < 3 => format!("{} ms", self.step.powf(line.into())),
                Scale::Milliseconds => format!("{} s", self.step.powf((line - 3).into())),
            };
            (f64::from(line) / f64::from(self.steps), label)
        })
    }
}

/// The seconds and the text of each label of a time axis.
pub(crate) fn time_labels(length: f64) -> impl Iterator<Item = (f64, String)> {
    let least = length / TIME_LABELS_MAX;
    let step = TIME_STEPS.into_iter().find(|step| *step >= least).unwrap_or((least / 3600.0).ceil() * 3600.0);

    (0..=(length / step) as u64).map(move |index| {
        let seconds = index * step as u64;
        let label = match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
            (0, minutes, seconds) => format!("{minutes}:{seconds:02}"),
            (hours, minutes, seconds) => format!("{hours}:{minutes:02}:{seconds:02}"),
        };
        (seconds as f64, label)
    })
}

/// Rounds up to 1, 2 or 5 times a power of ten.
fn round_up(rough: f64) -> f64 {
    if rough <= 0.0 {
        return 1.0;
    }
    let power = 10f64.powf(rough.log10().floor());
    [1.0, 2.0, 5.0].map(|digit| digit * power).into_iter().find(|step| *step >= rough).unwrap_or(10.0 * power)
}

fn number(value: f64) -> String {
    let (value, suffix) = match value {
        1e6.. => (value / 1e6, " M"),
        1e4.. => (value / 1e3, " k"),
        _ => (value, ""),
    };
    // Three times 0.1 is not exactly 0.3.
    format!("{}{suffix}", (value * 1e6).round() / 1e6)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(highest: f64, scale: Scale) -> String {
        Axis::up_to(highest, scale).grid().map(|(_, label)| label).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn grid_lines_are_round_and_reach_the_highest_value() {
        assert_eq!(labels(0.0, Scale::Linear), "0, 1");
        assert_eq!(labels(0.35, Scale::Linear), "0, 0.1, 0.2, 0.3, 0.4");
        assert_eq!(labels(1_200_000.0, Scale::Linear), "0, 500 k, 1 M, 1.5 M");
        assert_eq!(labels(0.0, Scale::Milliseconds), "1 ms, 10 ms, 100 ms");
        assert_eq!(labels(7000.0, Scale::Milliseconds), "1 ms, 10 ms, 100 ms, 1 s, 10 s");
    }

    #[test]
    fn time_axis_has_few_labels() {
        let last = |length| time_labels(length).enumerate().last().unwrap();
        assert_eq!(last(10.0), (10, (10.0, "0:10".to_owned())));
        assert_eq!(last(100_000.0), (9, (97_200.0, "27:00:00".to_owned())));
    }
}
