//! Order of keys: alphabetic, but numbers in them are compared by value.
//!
//! This is not a total order (`1a` < `2` < `12` < `1a`), for which the standard sort can panic.

use std::cmp::Ordering;

/// How go-yaml compares keys.
pub(super) fn natural_order(a: &str, b: &str) -> Ordering {
    let left = a.as_bytes();
    let right = b.as_bytes();
    let mut common = left.iter().zip(right).take_while(|(a, b)| a == b).count();
    while !a.is_char_boundary(common) || !b.is_char_boundary(common) {
        common -= 1;
    }

    let (Some(left_char), Some(right_char)) = (a[common..].chars().next(), b[common..].chars().next()) else {
        return left.len().cmp(&right.len());
    };

    match (left_char.is_alphabetic(), right_char.is_alphabetic()) {
        (true, true) => left_char.cmp(&right_char),
        (true, false) => Ordering::Greater,
        (false, true) => Ordering::Less,
        (false, false) => {
            // A zero within a number counts, one that leads it does not.
            let within = (left_char == '0' || right_char == '0') && follows_number(&left[..common]);
            let (left_number, left_digits) = number(&left[common..], within);
            let (right_number, right_digits) = number(&right[common..], within);
            left_number
                .cmp(&right_number)
                .then(left_digits.cmp(&right_digits))
                .then(left_char.cmp(&right_char))
        }
    }
}

/// Whether the digits at the end of `text` include one that is not zero.
fn follows_number(text: &[u8]) -> bool {
    text.iter().rev().take_while(|byte| byte.is_ascii_digit()).any(|byte| *byte != b'0')
}

/// Number at the start of `text`, after a 1 if it continues earlier digits; it wraps as in Go.
fn number(text: &[u8], within: bool) -> (i64, usize) {
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit());
    digits.fold((i64::from(within), 0), |(number, length), digit| {
        (number.wrapping_mul(10).wrapping_add(i64::from(digit - b'0')), length + 1)
    })
}

/// Merge sort. It terminates and keeps all items even if `compare` is not a total order.
pub(super) fn sort_naturally<T: Copy>(mut items: Vec<T>, compare: impl Fn(&T, &T) -> Ordering) -> Vec<T> {
    if items.is_sorted_by(|a, b| compare(a, b) != Ordering::Greater) {
        return items;
    }

    let mut merged = Vec::with_capacity(items.len());
    let mut width = 1;
    while width < items.len() {
        for pair in items.chunks(2 * width) {
            let (mut left, mut right) = pair.split_at(width.min(pair.len()));
            while let ([a, left_rest @ ..], [b, right_rest @ ..]) = (left, right) {
                if compare(b, a) == Ordering::Less {
                    merged.push(*b);
                    right = right_rest;
                } else {
                    merged.push(*a);
                    left = left_rest;
                }
            }
            merged.extend_from_slice(left);
            merged.extend_from_slice(right);
        }

        std::mem::swap(&mut items, &mut merged);
        merged.clear();
        width *= 2;
    }
    items
}
