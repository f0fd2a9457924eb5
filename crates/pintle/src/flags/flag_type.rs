//! Types of flag values, by their names in the flag table.

use super::value;
use pintle_command::go_syntax;
use pintle_meta::Quantity;
use pintle_meta::time::Duration;
use std::net::IpAddr;

/// Type of a flag value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FlagType {
    /// `--flag` or `--flag=false`.
    Bool,
    /// Integer in Go's syntax: decimal, 0x, 0o, 0b.
    Int,
    /// Floating-point number.
    Float,
    /// Duration in Go's syntax: `1h15m`, `30s`.
    Duration,
    /// Duration of a flag that only Pintle has, in the grammar of all its commands: `1d12h`.
    OwnDuration,
    /// IP address, or "" for none.
    Ip,
    /// Any text.
    Text,
    /// Comma-separated list with CSV quoting; repeated flags are appended.
    Texts,
    /// One text per flag; repeated flags are appended.
    TextArray,
    /// `key=value,key`; a missing value is "".
    Switches,
    /// One `key=value` per flag.
    Pair,
    /// `key=value,key=value` with CSV quoting.
    Pairs,
    /// `Gate=true,component:Gate=false`.
    Gates,
    /// Comma-separated integers.
    Ints,
    /// One `certificate,key[:name,...]` per flag.
    NamedCertificate,
    /// `30000-32767`, `30000+2767`, `30000`.
    PortRange,
    /// Kubernetes quantity: `64Ki`.
    Quantity,
    /// `file=N,...`.
    Pattern,
    /// `--version`, `--version=raw`.
    Version,
}

impl FlagType {
    /// Type for a type name of the flag table.
    pub(crate) fn of(name: &str, type_name: &str) -> FlagType {
        match type_name {
            "bool" => FlagType::Bool,
            "int" | "Level" => FlagType::Int,
            "float" | "float32" => FlagType::Float,
            "duration" => FlagType::Duration,
            "ownDuration" => FlagType::OwnDuration,
            "ip" => FlagType::Ip,
            "strings" => FlagType::Texts,
            "stringArray" => FlagType::TextArray,
            // Two upstream types have this name; only that of runtime-config splits at commas.
            "mapStringString" if name == "runtime-config" => FlagType::Switches,
            "mapStringString" => FlagType::Pair,
            "stringToString" => FlagType::Pairs,
            "colonSeparatedMultimapStringString" => FlagType::Gates,
            "int32Slice" => FlagType::Ints,
            "namedCertKey" => FlagType::NamedCertificate,
            "portRange" => FlagType::PortRange,
            "quantity" => FlagType::Quantity,
            "pattern" => FlagType::Pattern,
            "version" => FlagType::Version,
            _ => FlagType::Text,
        }
    }

    /// Value of a flag without `=value`; `None` if a value is required.
    pub(crate) fn alone(self) -> Option<&'static str> {
        matches!(self, FlagType::Bool | FlagType::Version).then_some("true")
    }

    /// Whether the value can be parsed.
    pub(crate) fn accepts(self, text: &str) -> bool {
        match self {
            FlagType::Bool => go_syntax::bool(text).is_some(),
            FlagType::Int => value::int(text).is_some(),
            FlagType::Float => text.parse::<f64>().is_ok(),
            FlagType::Duration => Duration::parse(text).is_ok(),
            FlagType::OwnDuration => pintle_input::duration::parse(text).is_ok(),
            FlagType::Ip => text.trim().is_empty() || text.trim().parse::<IpAddr>().is_ok(),
            FlagType::Texts => value::list(text).is_some(),
            FlagType::Pair => text.contains('='),
            FlagType::Pairs => value::pairs(text).is_some(),
            FlagType::Gates => value::gates(text).is_some(),
            FlagType::Ints => text.split(',').all(|number| number.trim().parse::<i32>().is_ok()),
            FlagType::NamedCertificate => value::named_certificate(text).is_some(),
            FlagType::PortRange => text.trim().is_empty() || value::port_range(text).is_some(),
            FlagType::Quantity => Quantity::parse(text).is_ok(),
            FlagType::Pattern => value::pattern(text),
            FlagType::Version => go_syntax::bool(text).is_some() || text == "raw" || text.starts_with('v'),
            FlagType::Text | FlagType::TextArray | FlagType::Switches => true,
        }
    }

    /// Description of valid values, for error messages.
    pub(crate) fn expected(self) -> &'static str {
        match self {
            FlagType::Bool => "true or false",
            FlagType::Int => "a whole number",
            FlagType::Float => "a number such as 0.02",
            FlagType::Duration => "a duration such as 30s or 1h15m",
            FlagType::OwnDuration => "a duration such as 30s, 1h15m or 7d",
            FlagType::Ip => "an IP address such as 192.0.2.1 or 2001:db8::1",
            FlagType::Texts => "values separated by commas, with quotes only around whole values",
            FlagType::Pair => "a pair such as claim=value",
            FlagType::Pairs => "pairs such as key=value, separated by commas",
            FlagType::Gates => "pairs such as Gate=true or component:Gate=false, separated by commas",
            FlagType::Ints => "whole numbers separated by commas",
            FlagType::NamedCertificate => {
                "two files such as server.crt,server.key, or with names server.crt,server.key:example.com"
            }
            FlagType::PortRange => "a range of ports such as 30000-32767",
            FlagType::Quantity => "a quantity such as 512Ki",
            FlagType::Pattern => "pairs such as file=2, separated by commas",
            FlagType::Version => "true, false or raw",
            FlagType::Text | FlagType::TextArray | FlagType::Switches => "a text",
        }
    }

    /// Placeholder of the value in help texts.
    pub(crate) fn placeholder(self) -> &'static str {
        match self {
            FlagType::Bool => "true|false",
            FlagType::Int => "number",
            FlagType::Float => "fraction",
            FlagType::Duration | FlagType::OwnDuration => "duration",
            FlagType::Ip => "address",
            FlagType::Texts | FlagType::Ints => "a,b",
            FlagType::Text | FlagType::TextArray => "text",
            FlagType::Switches | FlagType::Pairs => "key=value,...",
            FlagType::Pair => "key=value",
            FlagType::Gates => "Gate=true,...",
            FlagType::NamedCertificate => "cert,key",
            FlagType::PortRange => "from-to",
            FlagType::Quantity => "quantity",
            FlagType::Pattern => "file=N,...",
            FlagType::Version => "true|raw",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_validated_by_type() {
        let good: [(FlagType, &[&str]); 9] = [
            (FlagType::Bool, &["true", "F", "1", "False"]),
            (FlagType::Int, &["0", "-1", "0x1F", "1_000"]),
            (FlagType::Duration, &["0", "1h15m", "1.5s", "-1m"]),
            (FlagType::Ip, &["", "0.0.0.0", "::", " 10.0.0.1"]),
            (FlagType::Texts, &["", "a,b", "\"a,b\",c"]),
            (FlagType::Gates, &["", "A=true", "kube:A=false,B=T"]),
            (FlagType::PortRange, &["", "30000-32767", "30000+10", "80", "0"]),
            (FlagType::NamedCertificate, &["a.crt,a.key", "a.crt, a.key:*.example.com,x"]),
            (FlagType::Pattern, &["", "a=1,b*=2"]),
        ];
        let bad: [(FlagType, &[&str]); 9] = [
            (FlagType::Bool, &["yes", "", "tRUE"]),
            (FlagType::Int, &["", "6443x", "1.0", "99999999999999999999"]),
            (FlagType::Duration, &["30", "5 m", "soon"]),
            (FlagType::Ip, &["localhost", "10.0.0", "10.0.0.01", "10.0.0.0/8"]),
            (FlagType::Texts, &["a\"b", "\"a", "\"a\"b"]),
            (FlagType::Gates, &["A", "A=maybe"]),
            (FlagType::PortRange, &["3-1", "1-70000", "a-b"]),
            (FlagType::NamedCertificate, &["a.crt", "a,b,c", ",b"]),
            (FlagType::Pattern, &["a", "=1", "a=-1"]),
        ];
        for (kind, values) in good {
            values.iter().for_each(|value| assert!(kind.accepts(value), "{kind:?} {value:?}"));
        }
        for (kind, values) in bad {
            values.iter().for_each(|value| assert!(!kind.accepts(value), "{kind:?} {value:?}"));
        }
    }
}
