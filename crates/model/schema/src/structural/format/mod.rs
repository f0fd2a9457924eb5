//! Formats of text, as kube-openapi checks them.
//!
//! Some formats are numbers with checksums. Others are colors, social security numbers, and names of hosts and devices.

mod email;

use super::schema::SchemaType;
use pintle_meta::net::{Cidr, parse_exact_ip, parse_ip};
use pintle_meta::regexp::Regexp;
use pintle_meta::time::Time;
use pintle_meta::url::Url;
use pintle_meta::{KubernetesVersion, UngatedChange, names, strfmt};
use std::sync::LazyLock;

/// `format` of a text. Each also has the name that its documentation in OpenAPI uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// `bsonobjectid`: 24 hexadecimal digits.
    BsonObjectId,
    /// `byte`: base64.
    Byte,
    /// `cidr`: address and prefix length.
    Cidr,
    /// `creditcard`: number with a valid checksum.
    CreditCard,
    /// `date`: 2006-01-02.
    Date,
    /// `date-time`: RFC 3339.
    DateTime,
    /// `duration`: Go's durations, and words such as `2 weeks`.
    Duration,
    /// `email`: RFC 5322, with a name or without.
    Email,
    /// `hexcolor`: `#fff` or `#ffffff`.
    HexColor,
    /// `hostname`: RFC 1034.
    Hostname,
    /// `ipv4`.
    Ipv4,
    /// `ipv6`.
    Ipv6,
    /// `isbn`: ISBN of 10 or 13 digits.
    Isbn,
    /// `isbn10`.
    Isbn10,
    /// `isbn13`.
    Isbn13,
    /// `k8s-long-name`: DNS subdomain without a limit for its labels.
    LongName,
    /// `mac`: address of 6, 8 or 20 bytes.
    Mac,
    /// `password`: any text.
    Password,
    /// `rgbcolor`: `rgb(0, 0, 0)`.
    RgbColor,
    /// `k8s-short-name`: DNS label.
    ShortName,
    /// `ssn`: U.S. social security number.
    Ssn,
    /// `uri`: absolute URL or path.
    Uri,
    /// `uuid`.
    Uuid,
    /// `uuid3`.
    Uuid3,
    /// `uuid4`.
    Uuid4,
    /// `uuid5`.
    Uuid5,
    /// `int32`, `int64`, `float` and `double`: the range of a number.
    Number,
}

impl Format {
    /// Format with this name; `None` if text has no such format. Dashes do not matter.
    pub fn parse(name: &str) -> Option<Format> {
        if name.is_empty() {
            return None;
        }

        Some(match name.replace('-', "").as_str() {
            "bsonobjectid" => Format::BsonObjectId,
            "byte" => Format::Byte,
            "cidr" => Format::Cidr,
            "creditcard" => Format::CreditCard,
            "date" => Format::Date,
            "datetime" => Format::DateTime,
            "duration" => Format::Duration,
            "email" => Format::Email,
            "hexcolor" => Format::HexColor,
            "hostname" => Format::Hostname,
            "ipv4" => Format::Ipv4,
            "ipv6" => Format::Ipv6,
            "isbn" => Format::Isbn,
            "isbn10" => Format::Isbn10,
            "isbn13" => Format::Isbn13,
            "k8slongname" => Format::LongName,
            "k8sshortname" => Format::ShortName,
            "mac" => Format::Mac,
            "password" => Format::Password,
            "rgbcolor" => Format::RgbColor,
            "ssn" => Format::Ssn,
            "uri" => Format::Uri,
            "uuid" => Format::Uuid,
            "uuid3" => Format::Uuid3,
            "uuid4" => Format::Uuid4,
            "uuid5" => Format::Uuid5,
            _ => return None,
        })
    }

    /// Format that kube-apiserver checks for values of type `ty`; `None` if it ignores it, with a warning when the
    /// CRD is written.
    ///
    /// Upstream: apiserver/validation.StripUnsupportedFormatsPostProcessorForVersion
    pub fn of(name: &str, ty: Option<SchemaType>) -> Option<Format> {
        match (ty, name) {
            (None | Some(SchemaType::String), name) => Format::parse(name),
            (Some(SchemaType::Integer), "int32" | "int64")
            | (Some(SchemaType::Number), "float" | "double") => Some(Format::Number),
            _ => None,
        }
    }

    /// Whether a Kubernetes version checks the format. A server ignores those that its oldest compatible one does not.
    ///
    /// Upstream: apiserver/validation.supportedVersionedFormats
    pub fn exists_in(self, version: KubernetesVersion) -> bool {
        match self {
            Format::LongName | Format::ShortName => UngatedChange::NameFormats.applies(version),
            _ => true,
        }
    }

    /// Whether a text has this format.
    ///
    /// Upstream: validation/strfmt.Default
    pub fn accepts(self, text: &str) -> bool {
        let is_hex = |text: &str| text.bytes().all(|byte| byte.is_ascii_hexdigit());
        match self {
            Format::BsonObjectId => text.len() == 24 && is_hex(text),
            Format::Byte => strfmt::is_base64(text),
            Format::Cidr => Cidr::parse(text).is_some(),
            Format::CreditCard => is_credit_card(text),
            Format::Date => Time::parse_date(text).is_ok(),
            Format::DateTime => strfmt::is_date_time(text),
            Format::Duration => strfmt::parse_duration(text).is_ok(),
            Format::Email => email::is_address(text),
            Format::HexColor => {
                let digits = text.strip_prefix('#').unwrap_or(text);
                matches!(digits.len(), 3 | 6) && is_hex(digits)
            }
            Format::Hostname => is_hostname(text),
            Format::Ipv4 => text.contains('.') && parse_ip(text).is_some(),
            Format::Ipv6 => text.contains(':') && parse_exact_ip(text).is_some(),
            Format::Isbn => is_isbn10(text) || is_isbn13(text),
            Format::Isbn10 => is_isbn10(text),
            Format::Isbn13 => is_isbn13(text),
            Format::LongName => names::dns1123_subdomain(text).is_empty(),
            Format::ShortName => names::dns1123_label(text).is_empty(),
            Format::Mac => is_mac(text),
            Format::Password | Format::Number => true,
            Format::RgbColor => is_rgb_color(text),
            Format::Ssn => is_ssn(text),
            Format::Uri => Url::parse_request_uri(text).is_ok(),
            Format::Uuid => strfmt::is_uuid(text, None),
            Format::Uuid3 => strfmt::is_uuid(text, Some('3')),
            Format::Uuid4 => strfmt::is_uuid(text, Some('4')),
            Format::Uuid5 => strfmt::is_uuid(text, Some('5')),
        }
    }
}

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
fn is_credit_card(text: &str) -> bool {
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
fn is_isbn10(text: &str) -> bool {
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
fn is_isbn13(text: &str) -> bool {
    let text = compact(text);
    if text.len() != 13 || !text.iter().all(u8::is_ascii_digit) {
        return false;
    }

    let factors = [1, 3].into_iter().cycle();
    let sum: u32 = factors.zip(&text).map(|(factor, digit)| factor * u32::from(digit - b'0')).sum();
    sum.is_multiple_of(10)
}

static RGB_COLOR: LazyLock<Regexp> = LazyLock::new(|| {
    let part = r"\s*(0|[1-9]\d?|1\d\d?|2[0-4]\d|25[0-5])\s*";
    Regexp::new(format!(r"^rgb\({part},{part},{part}\)$"))
});
static SSN: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"^\d{3}[- ]?\d{2}[- ]?\d{4}$"));
static HOST_CHARACTERS: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"^[a-zA-Z0-9\p{S}\p{L}]*$"));
static LETTERS: LazyLock<Regexp> = LazyLock::new(|| Regexp::new(r"^[a-zA-Z\p{L}]*$"));

fn matches(regexp: &Regexp, text: &str) -> bool {
    regexp.is_match(text).unwrap_or_default()
}

fn is_rgb_color(text: &str) -> bool {
    matches(&RGB_COLOR, text)
}

fn is_ssn(text: &str) -> bool {
    text.len() == 11 && matches(&SSN, text)
}

/// A name without dots can only have a dash after its first character.
///
/// Upstream: validation/strfmt.IsHostname
fn is_hostname(text: &str) -> bool {
    if text.len() > 255 || text.split('.').any(|label| label.len() > 63) {
        return false;
    }

    let is_plain = |text: &str| matches(&HOST_CHARACTERS, text);
    let Some((labels, last)) = text.rsplit_once('.') else {
        let Some(first) = text.chars().next() else { return false };
        let (first, rest) = text.split_at(first.len_utf8());
        return is_plain(first) && is_plain(rest.strip_prefix('-').unwrap_or(rest));
    };

    let is_label = |label: &str| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && is_plain(&label.replace('-', ""))
    };
    labels.split('.').all(is_label) && last.chars().count() >= 2 && matches(&LETTERS, last)
}

/// Upstream: net.ParseMAC
fn is_mac(text: &str) -> bool {
    let (separator, digits) = match text.as_bytes() {
        [_, _, separator @ (b':' | b'-'), ..] => (*separator, 2),
        [_, _, _, _, b'.', ..] => (b'.', 4),
        digits => return matches!(digits.len(), 12 | 16 | 40) && digits.iter().all(u8::is_ascii_hexdigit),
    };

    let mut groups = text.split(char::from(separator));
    let is_group = |group: &str| group.len() == digits && group.bytes().all(|byte| byte.is_ascii_hexdigit());
    let byte_count = groups.clone().count() * digits / 2;
    matches!(byte_count, 6 | 8 | 20) && groups.all(is_group)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_accept_what_kube_openapi_accepts() {
        let uuid = "a8098c1a-f86e-11da-bd1a-00112444be1e";
        for (format, valid, invalid) in [
            ("bsonobjectid", &["507f1f77bcf86cd799439011"][..], &["507f"][..]),
            ("byte", &["YWJj", "YQ=="], &["", "YQ=", "Y===", "a-b_"]),
            ("cidr", &["10.0.0.0/8", "010.0.0.0/8", "::/0"], &["10.0.0.0", "10.0.0.0/33"]),
            ("creditcard", &["4111-1111-1111-1111"], &["4111111111111112", "1"]),
            ("date", &["2024-02-29"], &["2023-02-29", "2024-2-29", "2024-02-29T"]),
            (
                "date-time",
                &["2024-01-02T03:04:05Z", "2024-01-02t03:04:05.123+01:00"],
                &["2024-01-02", "2024-01-02T24:00:00Z", "2024-01-02T03:04:05"],
            ),
            (
                "duration",
                &["1h2m", "22 ns", "2 weeks", "1 hour"],
                &["", "abc", "1 x", "99999999999999999999 s"],
            ),
            ("hexcolor", &["#fff", "a1B2c3"], &["#ffff", "red"]),
            (
                "hostname",
                &["a", "a-b", "ab.example.com", "é.com", "a1.b-c.org"],
                &["", "my-host", "a.b", "-a.com", "a_b.com"],
            ),
            ("ipv4", &["1.2.3.4", "01.2.3.4", "::ffff:1.2.3.4"], &["1.2.3", "::1"]),
            ("ipv6", &["::1", "::ffff:1.2.3.4"], &["1.2.3.4", "01::g"]),
            ("isbn", &["0321751043", "978-0321751041", "080442957X"], &["0321751044", "1"]),
            ("isbn10", &["0321751043"], &["978-0321751041"]),
            ("isbn13", &["978 0321751041"], &["0321751043"]),
            ("k8s-short-name", &["a-1"], &["a.b", "A"]),
            ("k8s-long-name", &["a-1.b"], &["a..b", "A"]),
            (
                "mac",
                &["00:00:5e:00:53:01", "0000.5e00.5301", "02-00-5e-10-00-00-00-01", "00005E005301"],
                &["00:00:5e", "00:00:5e:00:53:0g", "00005e0053"],
            ),
            ("password", &["", "x"], &[]),
            ("rgbcolor", &["rgb(0, 255,1)"], &["rgb(0,256,1)", "rgb(0,1)"]),
            ("ssn", &["123-45-6789", "123 45 6789"], &["123456789", "123-45-678"]),
            ("uri", &["https://a.b/c", "/path", "mailto:a"], &["", "a/b", "://x"]),
            (
                "uuid",
                &[uuid, "A8098C1AF86E11DABD1A00112444BE1E"],
                &["a8098c1a", "é8098c1a-f86e-11da-bd1a-00112444be1"],
            ),
            ("uuid3", &["a8098c1a-f86e-31da-0d1a-00112444be1e"], &[uuid]),
            (
                "uuid4",
                &["a8098c1a-f86e-41da-9d1a-00112444be1e"],
                &[uuid, "a8098c1a-f86e-41da-0d1a-00112444be1e"],
            ),
            ("uuid5", &["a8098c1a-f86e-51da-ad1a-00112444be1e"], &[uuid]),
        ] {
            let parsed = Format::parse(format).unwrap_or_else(|| panic!("{format}"));
            for text in valid {
                assert!(parsed.accepts(text), "{format} should accept {text:?}");
            }
            for text in invalid {
                assert!(!parsed.accepts(text), "{format} should not accept {text:?}");
            }
        }
    }

    #[test]
    fn formats_depend_on_type() {
        assert_eq!(Format::of("int32", Some(SchemaType::Integer)), Some(Format::Number));
        for (name, ty) in [
            ("int32", None),
            ("int32", Some(SchemaType::String)),
            ("date", Some(SchemaType::Integer)),
            ("uint32", Some(SchemaType::Integer)),
            ("int-or-string", None),
        ] {
            assert_eq!(Format::of(name, ty), None, "{name} {ty:?}");
        }
    }
}
