//! Numbers as Go prints them. Bucket bounds are label values, so `1e+06` and `1000000` would be different series.

use std::fmt;

/// Number in the format of Go's Prometheus client.
///
/// Upstream: strconv.AppendFloat(value, 'g', -1, 64), as used by expfmt.MetricFamilyToText
#[derive(Clone, Copy, Debug)]
pub(crate) struct GoFloat(pub(crate) f64);

impl From<u64> for GoFloat {
    fn from(count: u64) -> GoFloat {
        GoFloat(count as f64)
    }
}

impl fmt::Display for GoFloat {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.0;
        if value.is_infinite() {
            return formatter.write_str(if value > 0.0 { "+Inf" } else { "-Inf" });
        }
        if value.is_nan() || value == 0.0 || (1e-4..1e6).contains(&value.abs()) {
            return write!(formatter, "{value}");
        }

        // Shortest digits that identify the number, as in Go.
        let scientific = format!("{value:e}");
        let (digits, exponent) = scientific.split_once('e').expect("the format has an exponent");
        let exponent: i32 = exponent.parse().expect("the exponent is an integer");
        write!(formatter, "{digits}e{exponent:+03}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_printed_as_by_go() {
        for (value, expected) in [
            (0.0, "0"),
            (1.0, "1"),
            (-1.5, "-1.5"),
            (0.005, "0.005"),
            (0.0001, "0.0001"),
            (0.00001, "1e-05"),
            (9.999_999_999_999_999e-6, "9.999999999999999e-06"),
            (0.000_000_5, "5e-07"),
            (31_104_000.0, "3.1104e+07"),
            (999_999.0, "999999"),
            (1_000_000.0, "1e+06"),
            (1_234_567.0, "1.234567e+06"),
            (1e100, "1e+100"),
            (f64::INFINITY, "+Inf"),
            (f64::NEG_INFINITY, "-Inf"),
            (f64::NAN, "NaN"),
        ] {
            assert_eq!(GoFloat(value).to_string(), expected);
        }
    }

    #[test]
    fn counts_are_printed_like_other_numbers() {
        let printed = [0, 999_999, 1_000_000, 123_456_789].map(|count| GoFloat::from(count).to_string());
        assert_eq!(printed, ["0", "999999", "1e+06", "1.23456789e+08"]);
    }
}
