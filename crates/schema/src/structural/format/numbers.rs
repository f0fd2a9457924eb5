//! Numbers with checksums.

use pintle_meta::regexp::Regexp;
use std::sync::LazyLock;

static CREDIT_CARD: LazyLock<Regexp> = LazyLock::new(|| {
    let visa = "4[0-9]{12}(?:[0-9]{3})?";
    let mastercard = "5[1-5][0-9]{14}";
    let discover = "6(?:011|5[0-9][0-9])[0-9]{12}";
    let amex = "3[47][0-9]{13}";
    let diners = "3(?:0[0-5]|[68][0-9])[0-9]{11}";
    let jcb = r"(?:2131|1800|35\d{3})\d{11}";
    Regexp::new(format!("^(?:{visa}|{mastercard}|{discover}|{amex}|{diners}|{jcb})$"))
});

/// Upstream: govalidator.IsCreditCard
pub(super) fn is_credit_card(text: &str) -> bool {
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    let luhn = digits.bytes().rev().enumerate().map(|(index, byte)| {
        let digit = u32::from(byte - b'0');
        if index % 2 == 0 { digit } else { digit * 2 % 10 + digit / 5 }
    });
    CREDIT_CARD.is_match(&digits).unwrap_or_default() && luhn.sum::<u32>().is_multiple_of(10)
}

/// Text without spaces and dashes.
fn compact(text: &str) -> Vec<u8> {
    text.bytes().filter(|byte| !matches!(byte, b'-' | b' ' | b'\t' | b'\n' | b'\r' | 0xc)).collect()
}

/// Upstream: govalidator.IsISBN
pub(super) fn is_isbn10(text: &str) -> bool {
    let text = compact(text);
    let [digits @ .., last] = text.as_slice() else { return false };
    let last = match last {
        b'X' => 10,
        b'0'..=b'9' => u32::from(last - b'0'),
        _ => return false,
    };
    if digits.len() != 9 || !digits.iter().all(u8::is_ascii_digit) {
        return false;
    }

    let sum: u32 = (1..).zip(digits).map(|(factor, digit)| factor * u32::from(digit - b'0')).sum();
    (sum + 10 * last).is_multiple_of(11)
}

/// Upstream: govalidator.IsISBN
pub(super) fn is_isbn13(text: &str) -> bool {
    let text = compact(text);
    if text.len() != 13 || !text.iter().all(u8::is_ascii_digit) {
        return false;
    }

    let factors = [1, 3].into_iter().cycle();
    let sum: u32 = factors.zip(&text).map(|(factor, digit)| factor * u32::from(digit - b'0')).sum();
    sum.is_multiple_of(10)
}
