//! The canonical form: no fraction, no lost precision, and the largest suffix that allows both.

use super::amount::Amount;
use super::{Format, suffix};

/// Prints `amount` in canonical form.
pub(super) fn canonical_text(amount: Amount, format: Format) -> String {
    if amount.is_zero() {
        return "0".to_owned();
    }

    let whole = if format == Format::BinarySi { binary_whole(amount) } else { None };
    match (whole, format) {
        (Some(whole), _) => binary(whole),
        // A small or fractional binary number would lose precision, so it is printed with a decimal suffix.
        (None, Format::BinarySi | Format::DecimalSi) => decimal(amount, Format::DecimalSi),
        (None, Format::DecimalExponent) => decimal(amount, Format::DecimalExponent),
    }
}

/// The value of `amount` if it is a whole number with an absolute value of at least 1024.
fn binary_whole(amount: Amount) -> Option<i128> {
    let is_small =
        amount.compare(Amount::narrow(1024, 0)).is_lt() && amount.compare(Amount::narrow(-1024, 0)).is_gt();
    if is_small {
        return None;
    }

    let mut whole = amount;
    let is_exact = whole.round_up(0);
    if !is_exact {
        return None;
    }
    whole.mantissa.checked_mul(10i128.checked_pow(whole.scale.unsigned_abs())?)
}

fn binary(mut number: i128) -> String {
    let mut power = 0;
    while number % 1024 == 0 && power + 1 < suffix::BINARY_POWERS {
        number /= 1024;
        power += 1;
    }
    format!("{number}{}", suffix::binary(power))
}

fn decimal(amount: Amount, format: Format) -> String {
    text_with_suffix(amount.mantissa.to_string(), amount.scale.into(), format)
}

/// Prints `digits`, which may have a sign, times ten to the power `scale`.
pub(super) fn text_with_suffix(mut digits: String, scale: i64, format: Format) -> String {
    let length = digits.trim_end_matches('0').len();
    let mut exponent = scale + (digits.len() - length) as i64;
    digits.truncate(length);

    // Suffixes are powers of 1000.
    for _ in 0..exponent.rem_euclid(3) {
        digits.push('0');
        exponent -= 1;
    }
    digits + &suffix::decimal(exponent, format)
}
