//! Parses RFC 3339 element by element, as Go's time.Parse does, so that errors name the element that is wrong.

use super::Civil;
use super::quote::quote;

/// Why a text is not a time, with Go's message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TimeError(String);

/// The format of a time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// A fraction of a second is optional.
    Seconds,
    /// A fraction of six digits is required.
    Micros,
    /// Like [`Layout::Seconds`], without an offset.
    Local,
    /// Only a date.
    Date,
}

impl Layout {
    fn text(self) -> &'static str {
        match self {
            Layout::Seconds => "2006-01-02T15:04:05Z07:00",
            Layout::Micros => "2006-01-02T15:04:05.000000Z07:00",
            Layout::Local => "2006-01-02T15:04:05",
            Layout::Date => "2006-01-02",
        }
    }
}

/// Why an element is wrong.
enum Problem {
    /// The element is malformed.
    Malformed(&'static str),
    /// The value of the element is out of range.
    Range(&'static str),
}

/// Returns seconds since 1970 and the microseconds after them.
pub(super) fn parse(text: &str, layout: Layout) -> Result<(i64, i64), TimeError> {
    let mut reader = Reader { rest: text.as_bytes() };
    let parsed = reader.time(layout).map_err(|problem| match problem {
        Problem::Range(what) => TimeError(format!("parsing time {}: {what} out of range", quote(text))),
        Problem::Malformed(element) => {
            // The elements are ASCII, so the parsed part ends at a character boundary.
            let rest = &text[text.len() - reader.rest.len()..];
            TimeError(format!(
                "parsing time {} as {}: cannot parse {} as {}",
                quote(text),
                quote(layout.text()),
                quote(rest),
                quote(element)
            ))
        }
    })?;

    if !reader.rest.is_empty() {
        let extra = quote(&text[text.len() - reader.rest.len()..]);
        return Err(TimeError(format!("parsing time {}: extra text: {extra}", quote(text))));
    }

    let (civil, micros, offset) = parsed;
    if civil.day < 1 || civil.day > civil.days_in_month() {
        return Err(TimeError(format!("parsing time {}: day out of range", quote(text))));
    }
    Ok((civil.unix() - offset, micros))
}

struct Reader<'a> {
    rest: &'a [u8],
}

impl Reader<'_> {
    /// Parses date and time, microseconds, and the offset east of UTC in seconds.
    fn time(&mut self, layout: Layout) -> Result<(Civil, i64, i64), Problem> {
        let year = self.year()?;
        self.literal("-")?;
        let month = self.two_digits("01")?;
        in_range((1..=12).contains(&month), "month")?;
        self.literal("-")?;
        let day = self.two_digits("02")?;
        if layout == Layout::Date {
            return Ok((Civil { year, month, day, hour: 0, minute: 0, second: 0 }, 0, 0));
        }

        self.literal("T")?;
        let hour = self.hour()?;
        in_range(hour < 24, "hour")?;
        self.literal(":")?;
        let minute = self.two_digits("04")?;
        in_range(minute < 60, "minute")?;
        self.literal(":")?;
        let second = self.two_digits("05")?;
        in_range(second < 60, "second")?;

        let micros = if layout == Layout::Micros { self.six_digits()? } else { self.skip_fraction() };
        let offset = if layout == Layout::Local { 0 } else { self.offset()? };
        Ok((Civil { year, month, day, hour, minute, second }, micros, offset))
    }

    fn literal(&mut self, expected: &'static str) -> Result<(), Problem> {
        self.rest = self.rest.strip_prefix(expected.as_bytes()).ok_or(Problem::Malformed(expected))?;
        Ok(())
    }

    fn year(&mut self) -> Result<i64, Problem> {
        let (digits, rest) = self.rest.split_first_chunk::<4>().ok_or(Problem::Malformed("2006"))?;
        if !digits.iter().all(u8::is_ascii_digit) {
            return Err(Problem::Malformed("2006"));
        }
        self.rest = rest;
        Ok(digits.iter().fold(0, |year, byte| year * 10 + digit(*byte)))
    }

    fn two_digits(&mut self, element: &'static str) -> Result<i64, Problem> {
        match self.rest {
            [tens, ones, rest @ ..] if tens.is_ascii_digit() && ones.is_ascii_digit() => {
                self.rest = rest;
                Ok(digit(*tens) * 10 + digit(*ones))
            }
            _ => Err(Problem::Malformed(element)),
        }
    }

    /// Parses the hour, which may have one digit, as in Go.
    fn hour(&mut self) -> Result<i64, Problem> {
        match self.rest {
            [only, rest @ ..] if only.is_ascii_digit() && !rest.first().is_some_and(u8::is_ascii_digit) => {
                self.rest = rest;
                Ok(digit(*only))
            }
            _ => self.two_digits("15"),
        }
    }

    /// Skips a fraction of any length, because the caller only uses whole seconds.
    fn skip_fraction(&mut self) -> i64 {
        if let [b'.' | b',', next, ..] = self.rest
            && next.is_ascii_digit()
        {
            let digits = self.rest[1..].iter().take_while(|byte| byte.is_ascii_digit()).count();
            self.rest = &self.rest[1 + digits..];
        }
        0
    }

    /// Parses `.000000`. Go reads the digits as a signed number, so the first one may be a sign.
    fn six_digits(&mut self) -> Result<i64, Problem> {
        let chunk = self.rest.split_first_chunk::<7>();
        let ([point, digits @ ..], rest) = chunk.ok_or(Problem::Malformed(".000000"))?;
        let (negative, unsigned): (bool, &[u8]) = match digits {
            [sign @ (b'+' | b'-'), unsigned @ ..] => (*sign == b'-', unsigned),
            all => (false, all),
        };

        if !matches!(point, b'.' | b',') || !unsigned.iter().all(u8::is_ascii_digit) {
            return Err(Problem::Malformed(".000000"));
        }

        let micros = unsigned.iter().fold(0, |number, byte| number * 10 + digit(*byte));
        in_range(!negative || micros == 0, "fractional second")?;
        self.rest = rest;
        Ok(micros)
    }

    /// Parses `Z` or `+07:00`.
    fn offset(&mut self) -> Result<i64, Problem> {
        if let [b'Z', rest @ ..] = self.rest {
            self.rest = rest;
            return Ok(0);
        }

        let [sign, h1, h2, b':', m1, m2, rest @ ..] = self.rest else {
            return Err(Problem::Malformed("Z07:00"));
        };
        if ![h1, h2, m1, m2].iter().all(|byte| byte.is_ascii_digit()) {
            return Err(Problem::Malformed("Z07:00"));
        }

        let hours = digit(*h1) * 10 + digit(*h2);
        let minutes = digit(*m1) * 10 + digit(*m2);
        // Go accepts offsets of 24 hours and of 60 minutes.
        in_range(hours <= 24, "time zone offset hour")?;
        in_range(minutes <= 60, "time zone offset minute")?;

        let seconds = (hours * 60 + minutes) * 60;
        let offset = match sign {
            b'+' => seconds,
            b'-' => -seconds,
            _ => return Err(Problem::Malformed("Z07:00")),
        };
        self.rest = rest;
        Ok(offset)
    }
}

fn in_range(is_in_range: bool, what: &'static str) -> Result<(), Problem> {
    if is_in_range { Ok(()) } else { Err(Problem::Range(what)) }
}

fn digit(byte: u8) -> i64 {
    i64::from(byte - b'0')
}
