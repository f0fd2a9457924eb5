//! Parses quantities.
//!
//! There are two ways, as in Kubernetes. The fast one handles numbers that fit in 64 bits and may keep the text as
//! canonical. The exact one works digit by digit, rounds up to nano and limits numbers with a binary suffix to the
//! largest i64.

use super::amount::Amount;
use super::{Format, Quantity, Scale};
use crate::value::Str;

/// Maximum number of digits of an amount. A longer number is rounded for calculations, but printed in full.
const DIGITS_MAX: usize = 38;
/// Maximum number of decimal digits that always fit in an i64.
const FAST_DIGITS: i64 = 18;

/// Why a text is not a quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuantityError {
    /// The text is not a number followed by a suffix.
    #[error("quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'")]
    Form,
    /// The number cannot be parsed, or its exponent is out of range.
    #[error("unable to parse numeric part of quantity")]
    Numeric,
    /// There is no such suffix.
    #[error("unable to parse quantity's suffix")]
    Suffix,
}

/// The parts of a quantity's text.
struct Parts<'a> {
    negative: bool,
    /// Digits before the point, without leading zeros, or "0" when there are none.
    whole: &'a str,
    /// Digits after the point.
    fraction: &'a str,
    suffix: &'a str,
    /// Whether the text contains any digit.
    has_digits: bool,
}

pub(super) fn parse(text: &str) -> Result<Quantity, QuantityError> {
    if text.is_empty() {
        return Err(QuantityError::Form);
    }

    let parts = parse_quantity_string(text)?;
    let (factor, format) = interpret(parts.suffix).ok_or(QuantityError::Suffix)?;
    match parse_fast(text, &parts, factor, format) {
        Some(quantity) => Ok(quantity),
        None => parse_exact(&parts, factor, format),
    }
}

fn parse_quantity_string(text: &str) -> Result<Parts<'_>, QuantityError> {
    let negative = text.starts_with('-');
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let bare = unsigned.trim_start_matches('0');
    let (whole, rest) = split_digits(bare);
    let (fraction, suffix) = match rest.strip_prefix('.') {
        Some(rest) => split_digits(rest),
        None => ("", rest),
    };

    let letters = suffix.trim_start_matches(['e', 'E', 'i', 'n', 'u', 'm', 'k', 'K', 'M', 'G', 'T', 'P']);
    let exponent = letters.strip_prefix(['+', '-']).unwrap_or(letters);
    if !exponent.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(QuantityError::Form);
    }

    let has_digits = unsigned.len() > bare.len() || !whole.is_empty() || !fraction.is_empty();
    let whole = if whole.is_empty() { "0" } else { whole };
    Ok(Parts { negative, whole, fraction, suffix, has_digits })
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

/// Parses a number that fits in 64 bits without rounding. Returns `None` when only [`parse_exact`] can parse it.
fn parse_fast(text: &str, parts: &Parts<'_>, factor: Factor, format: Format) -> Option<Quantity> {
    let whole = parts.whole.len() as i64;
    let fraction = parts.fraction.len() as i64;
    let (precision, scale, multiplier) = match factor {
        Factor::Ten(exponent) => (FAST_DIGITS - whole - fraction, exponent, 1),
        // Ten bits are about three digits.
        Factor::Two(bits) if fraction == 0 => (14 - whole - i64::from(bits * 3 / 10), 0, 1i64 << bits),
        Factor::Two(_) => return None,
    };
    let scale = i32::try_from(i64::from(scale) - fraction).ok()?;
    if precision < 0 || scale < Scale::Nano.exponent() {
        return None;
    }

    // At most `FAST_DIGITS` digits, so this can't overflow.
    let written = parts.whole.bytes().chain(parts.fraction.bytes());
    let digits = written.fold(0, |number: i64, digit| number * 10 + i64::from(digit - b'0'));
    let value = digits.checked_mul(multiplier)?;
    let value = if parts.negative { -value } else { value };

    let is_canonical = match factor {
        Factor::Two(_) => digits & 7 != 0,
        Factor::Ten(_) => scale % 3 == 0 && digits % 1000 != 0 && parts.whole != "0",
    };
    let text = if is_canonical { Some(Str::from(text)) } else { None };
    Some(Quantity { amount: Amount::narrow(value, scale), format, text })
}

/// Parses any number, digit by digit and in linear time.
fn parse_exact(parts: &Parts<'_>, factor: Factor, format: Format) -> Result<Quantity, QuantityError> {
    if !parts.has_digits {
        return Err(QuantityError::Numeric);
    }

    let mut digits: Vec<u8> =
        parts.whole.bytes().chain(parts.fraction.bytes()).map(|byte| byte - b'0').collect();
    let mut scale = -(parts.fraction.len() as i64);
    match factor {
        Factor::Ten(exponent) => scale += i64::from(exponent),
        Factor::Two(bits) => multiply(&mut digits, 1 << bits),
    }
    round_up(&mut digits, &mut scale, i64::from(Scale::Nano.exponent()));

    // Without leading and trailing zeros, the length of `digits` is that of the significant digits.
    let first = digits.iter().position(|digit| *digit != 0).unwrap_or(digits.len());
    digits.drain(..first);
    let length = digits.iter().rposition(|digit| *digit != 0).map_or(0, |at| at + 1);
    scale += (digits.len() - length) as i64;
    digits.truncate(length);
    if digits.is_empty() {
        return Ok(Quantity { amount: Amount::wide(0, 0), format, text: None });
    }

    let cap = Amount::wide(i128::from(i64::MAX), 0);
    let above_cap = digits.len() as i64 + scale > 19;
    if format == Format::BinarySi && above_cap {
        return Ok(Quantity { amount: signed(cap, parts.negative), format, text: None });
    }

    let mut text = None;
    if digits.len() > DIGITS_MAX {
        let mut mantissa = String::from(if parts.negative { "-" } else { "" });
        mantissa.extend(digits.iter().map(|digit| char::from(b'0' + digit)));
        text = Some(text_with_suffix(mantissa, scale, format).into());

        let finest = scale + (digits.len() - DIGITS_MAX) as i64;
        round_up(&mut digits, &mut scale, finest);
    }

    let scale = i32::try_from(scale).map_err(|_| QuantityError::Numeric)?;
    let mantissa = digits.iter().fold(0i128, |number, digit| number * 10 + i128::from(*digit));
    let mut amount = Amount::wide(mantissa, scale);

    let mut format = format;
    if format == Format::BinarySi {
        if amount.compare(cap).is_gt() {
            amount = cap;
        }
        if amount.compare(Amount::narrow(1, 0)).is_lt() {
            format = Format::DecimalSi;
        }
    }
    Ok(Quantity { amount: signed(amount, parts.negative), format, text })
}

fn signed(amount: Amount, negative: bool) -> Amount {
    if negative { amount.negated() } else { amount }
}

/// Multiplies a number of decimal digits, the most significant first, by at most 2 to the power 60.
fn multiply(digits: &mut Vec<u8>, factor: u64) {
    let mut carry = 0;
    for digit in digits.iter_mut().rev() {
        let product = u64::from(*digit) * factor + carry;
        *digit = (product % 10) as u8;
        carry = product / 10;
    }
    digits.splice(..0, carry.to_string().bytes().map(|byte| byte - b'0'));
}

/// Removes the digits below ten to the power `finest`. If one of them was not zero, adds one to the remaining number.
fn round_up(digits: &mut Vec<u8>, scale: &mut i64, finest: i64) {
    let Ok(dropped) = usize::try_from(finest - *scale) else { return };
    let length = digits.len().saturating_sub(dropped);
    let has_remainder = digits[length..].iter().any(|digit| *digit != 0);
    digits.truncate(length);
    *scale = finest;

    if !has_remainder {
        return;
    }

    for digit in digits.iter_mut().rev() {
        *digit += 1;
        if *digit < 10 {
            return;
        }
        *digit = 0;
    }
    digits.insert(0, 1);
}

/// Prints `amount` in canonical form. It has no fraction, no lost precision, and the largest suffix that allows both.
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
    while number % 1024 == 0 && power + 1 < BINARY_POWERS {
        number /= 1024;
        power += 1;
    }
    format!("{number}{}", binary_suffix(power))
}

fn decimal(amount: Amount, format: Format) -> String {
    text_with_suffix(amount.mantissa.to_string(), amount.scale.into(), format)
}

/// Prints `digits`, which may have a sign, times ten to the power `scale`.
fn text_with_suffix(mut digits: String, scale: i64, format: Format) -> String {
    let length = digits.trim_end_matches('0').len();
    let mut exponent = scale + (digits.len() - length) as i64;
    digits.truncate(length);

    // Suffixes are powers of 1000.
    for _ in 0..exponent.rem_euclid(3) {
        digits.push('0');
        exponent -= 1;
    }
    digits + &decimal_suffix(exponent, format)
}

/// The factor of a suffix: a base and an exponent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Factor {
    Ten(i32),
    Two(u32),
}

/// The SI letters from nano to exa.
const DECIMAL: [(&str, i32); 10] =
    [("n", -9), ("u", -6), ("m", -3), ("", 0), ("k", 3), ("M", 6), ("G", 9), ("T", 12), ("P", 15), ("E", 18)];

/// Powers of 1024.
const BINARY: [&str; 7] = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];

/// Parses a suffix. An exponent outside i32 wraps, as in Kubernetes.
fn interpret(text: &str) -> Option<(Factor, Format)> {
    if let Some((_, exponent)) = DECIMAL.iter().find(|(suffix, _)| *suffix == text) {
        return Some((Factor::Ten(*exponent), Format::DecimalSi));
    }

    if let Some(power) = BINARY.iter().position(|suffix| *suffix == text) {
        return Some((Factor::Two(10 * power as u32), Format::BinarySi));
    }

    let exponent: i64 = text.strip_prefix(['e', 'E'])?.parse().ok()?;
    Some((Factor::Ten(exponent as i32), Format::DecimalExponent))
}

/// The suffix for ten to the power `exponent`. Powers without a letter are written as exponents.
fn decimal_suffix(exponent: i64, format: Format) -> String {
    let letter = DECIMAL.iter().find(|(_, power)| i64::from(*power) == exponent);
    match letter {
        Some(("", _)) => String::new(),
        Some((letter, _)) if format == Format::DecimalSi => (*letter).to_owned(),
        _ => format!("e{exponent}"),
    }
}

/// The suffix for 1024 to the power `power`, which must be less than [`BINARY_POWERS`].
fn binary_suffix(power: usize) -> &'static str {
    BINARY[power]
}

/// The number of powers of 1024 that have a suffix, including the power zero.
const BINARY_POWERS: usize = BINARY.len();
