//! A decimal number: a mantissa and a power of ten.
//!
//! Kubernetes has two representations: a fast one with 64 bits and an unbounded one. Which of them contains a number
//! affects a few results, so [`Amount`] remembers it. An [`Amount`] has at most 38 digits. A sum with more digits is
//! replaced by the larger of the two numbers.

use std::cmp::Ordering;

/// `mantissa` times ten to the power `scale`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Amount {
    pub(super) mantissa: i128,
    pub(super) scale: i32,
    /// Whether Kubernetes would use its unbounded representation.
    wide: bool,
}

impl Amount {
    pub(super) fn narrow(mantissa: i64, scale: i32) -> Amount {
        Amount { mantissa: i128::from(mantissa), scale, wide: false }
    }

    pub(super) fn wide(mantissa: i128, scale: i32) -> Amount {
        Amount { mantissa, scale, wide: true }
    }

    pub(super) fn is_zero(self) -> bool {
        self.mantissa == 0
    }

    pub(super) fn sign(self) -> i32 {
        match self.mantissa.cmp(&0) {
            Ordering::Less => -1,
            Ordering::Equal => 0,
            Ordering::Greater => 1,
        }
    }

    pub(super) fn negated(self) -> Amount {
        Amount { mantissa: self.mantissa.saturating_neg(), ..self }
    }

    pub(super) fn as_i64(self) -> Option<i64> {
        if self.wide || self.scale < 0 {
            return None;
        }
        self.times_ten(self.scale.unsigned_abs())?.try_into().ok()
    }

    pub(super) fn approximate(self) -> f64 {
        let base = self.mantissa as f64;
        if self.scale == 0 || base == 0.0 {
            return base;
        }
        base * format!("1e{}", self.scale).parse::<f64>().unwrap_or(f64::NAN)
    }

    /// The mantissa times ten to the power `power`, or `None` when it does not fit.
    fn times_ten(self, power: u32) -> Option<i128> {
        if self.mantissa == 0 {
            return Some(0);
        }
        self.mantissa.checked_mul(10i128.checked_pow(power)?)
    }

    /// Whether the number is already a multiple of ten to the power `scale`, as it is stored.
    pub(super) fn is_multiple(self, scale: i32) -> bool {
        self.scale >= scale
    }

    /// Rounds away from zero to a multiple of ten to the power `scale`. Returns whether the result is exact.
    pub(super) fn round_up(&mut self, scale: i32) -> bool {
        if self.scale >= scale {
            return true;
        }

        let (quotient, exact) = divide_up(self.mantissa, scale.abs_diff(self.scale));
        self.mantissa = quotient;
        self.scale = scale;
        exact
    }

    /// The number in units of ten to the power `scale`, rounded away from zero and limited to the range of i64.
    pub(super) fn scaled(self, scale: i32) -> i64 {
        let number = if self.scale >= scale {
            self.times_ten(self.scale.abs_diff(scale))
        } else {
            Some(divide_up(self.mantissa, scale.abs_diff(self.scale)).0)
        };
        let limit = if self.mantissa < 0 { i64::MIN } else { i64::MAX };
        number.and_then(|number| i64::try_from(number).ok()).unwrap_or(limit)
    }

    /// In thousandths, with the overflows of Go's integers.
    ///
    /// Upstream: resource.Quantity.ScaledValue
    pub(super) fn wrapping_milli(self) -> i64 {
        const MILLI: i32 = -3;
        if self.scale < MILLI {
            return divide_up(self.mantissa, MILLI.abs_diff(self.scale)).0 as i64;
        }

        let power = self.scale.abs_diff(MILLI);
        let factor = 10i64.wrapping_pow(power);
        let wrapped = (self.mantissa as i64).wrapping_mul(factor);

        // The fast representation multiplies once for common powers. For the others an overflow gives 0.
        if self.wide || matches!(power, 1 | 2 | 3 | 6 | 9) {
            return wrapped;
        }
        self.times_ten(power).and_then(|number| i64::try_from(number).ok()).unwrap_or_default()
    }

    pub(super) fn plus(self, other: Amount) -> Amount {
        if !self.wide && !other.wide {
            if other.mantissa == 0 {
                return self;
            }
            if self.mantissa == 0 {
                return other;
            }
        }

        let scale = self.scale.min(other.scale);
        let aligned = |amount: Amount| amount.times_ten(amount.scale.abs_diff(scale));
        let sum = aligned(self).zip(aligned(other)).and_then(|(a, b)| a.checked_add(b));
        match sum {
            Some(mantissa) => {
                let fits = i64::try_from(mantissa).is_ok();
                Amount { mantissa, scale, wide: self.wide || other.wide || !fits }
            }
            None => {
                let larger = if self.compare_size(other) == Ordering::Less { other } else { self };
                Amount { wide: true, ..larger }
            }
        }
    }

    pub(super) fn compare(self, other: Amount) -> Ordering {
        match self.sign().cmp(&other.sign()) {
            Ordering::Equal if self.mantissa < 0 => other.compare_size(self),
            Ordering::Equal => self.compare_size(other),
            unequal => unequal,
        }
    }

    /// Compares the absolute values: first the position of the first digit, then the digits.
    fn compare_size(self, other: Amount) -> Ordering {
        let a = self.mantissa.unsigned_abs();
        let b = other.mantissa.unsigned_abs();
        let (Some(digits_a), Some(digits_b)) = (a.checked_ilog10(), b.checked_ilog10()) else {
            return a.cmp(&b);
        };

        let position = |digits: u32, scale: i32| i64::from(digits) + i64::from(scale);
        position(digits_a, self.scale).cmp(&position(digits_b, other.scale)).then_with(|| {
            // The first digits have the same position, so only the number with fewer digits is multiplied.
            let longest = digits_a.max(digits_b);
            let padded = |number: u128, digits: u32| number.saturating_mul(10u128.pow(longest - digits));
            padded(a, digits_a).cmp(&padded(b, digits_b))
        })
    }
}

/// Divides `number` by ten to the power `power` and rounds away from zero. Returns whether the result is exact.
fn divide_up(number: i128, power: u32) -> (i128, bool) {
    let Some(divisor) = 10i128.checked_pow(power) else {
        return (number.signum(), number == 0);
    };
    let quotient = number / divisor;
    let remainder = number % divisor;
    (quotient + remainder.signum(), remainder == 0)
}
