//! Formats of text, as kube-openapi checks them.

mod email;
mod numbers;
mod texts;

use super::schema::SchemaType;
use pintle_meta::net::{Cidr, parse_exact_ip, parse_ip};
use pintle_meta::time::Time;
use pintle_meta::url::Url;
use pintle_meta::{KubernetesVersion, names, strfmt};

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
            Format::LongName | Format::ShortName => version >= KubernetesVersion::new(34),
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
            Format::CreditCard => numbers::is_credit_card(text),
            Format::Date => Time::parse_date(text).is_ok(),
            Format::DateTime => strfmt::is_date_time(text),
            Format::Duration => strfmt::parse_duration(text).is_ok(),
            Format::Email => email::is_address(text),
            Format::HexColor => {
                let digits = text.strip_prefix('#').unwrap_or(text);
                matches!(digits.len(), 3 | 6) && is_hex(digits)
            }
            Format::Hostname => texts::is_hostname(text),
            Format::Ipv4 => text.contains('.') && parse_ip(text).is_some(),
            Format::Ipv6 => text.contains(':') && parse_exact_ip(text).is_some(),
            Format::Isbn => numbers::is_isbn10(text) || numbers::is_isbn13(text),
            Format::Isbn10 => numbers::is_isbn10(text),
            Format::Isbn13 => numbers::is_isbn13(text),
            Format::LongName => names::dns1123_subdomain(text).is_empty(),
            Format::ShortName => names::dns1123_label(text).is_empty(),
            Format::Mac => texts::is_mac(text),
            Format::Password | Format::Number => true,
            Format::RgbColor => texts::is_rgb_color(text),
            Format::Ssn => texts::is_ssn(text),
            Format::Uri => Url::parse_request_uri(text).is_ok(),
            Format::Uuid => strfmt::is_uuid(text, None),
            Format::Uuid3 => strfmt::is_uuid(text, Some('3')),
            Format::Uuid4 => strfmt::is_uuid(text, Some('4')),
            Format::Uuid5 => strfmt::is_uuid(text, Some('5')),
        }
    }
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
