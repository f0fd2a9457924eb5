//! Parsers of the values of flags.

use clap::builder::RangedU64ValueParser;
pub(crate) use pintle_input::duration::parse_positive as duration;

/// A year. Much longer times would overflow the clock.
const SECONDS_MAX: f64 = 365.0 * 86_400.0;

pub(crate) fn at_least_one() -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..)
}

pub(crate) fn positive(text: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| "expected a number".to_owned())?;
    if number > 0.0 && number.is_finite() { Ok(number) } else { Err("must be greater than 0".to_owned()) }
}

pub(crate) fn seconds(text: &str) -> Result<f64, String> {
    let seconds = positive(text)?;
    if seconds <= SECONDS_MAX { Ok(seconds) } else { Err("must be at most a year".to_owned()) }
}

/// A rate per second, at which the interval is still a time that the clock can add.
pub(crate) fn rate(text: &str) -> Result<f64, String> {
    let rate = positive(text)?;
    if rate >= 0.001 { Ok(rate) } else { Err("must be at least 0.001".to_owned()) }
}

/// The value as it is written on the command line.
pub(crate) fn value_name(value: &impl clap::ValueEnum) -> String {
    value.to_possible_value().expect("no variant is skipped").get_name().to_owned()
}
