//! Values of all flags for `/flagz`, as pflag prints them.
//!
//! Flags name the files that contain secrets. The only secret that a value itself can have is the password in a URL.

use super::flag_type::FlagType;
use super::{FlagTable, FlagValues};
use pintle_meta::time::Duration;
use std::collections::BTreeMap;

/// Replaces a secret, as in kube-apiserver.
const REDACTED: &str = "CLASSIFIED";

/// Value of each flag, or its default.
pub(crate) fn values(flags: &FlagValues) -> BTreeMap<&'static str, String> {
    FlagTable::load().iter().map(|flag| (flag.name, value(flags, flag.name, flag.kind))).collect()
}

fn value(flags: &FlagValues, name: &str, flag_type: FlagType) -> String {
    let text = flags.text(name);
    match flag_type {
        FlagType::Bool => flags.bool(name).to_string(),
        FlagType::Int => flags.int(name).to_string(),
        FlagType::Float => flags.float(name).to_string(),
        FlagType::Duration => Duration::parse(text).unwrap_or(Duration::from_nanos(0)).to_string(),
        FlagType::OwnDuration => {
            Duration::from_nanos(i64::try_from(flags.own_duration(name).as_nanos()).unwrap_or(i64::MAX))
                .to_string()
        }
        FlagType::Ip if text.is_empty() => "<nil>".to_owned(),
        FlagType::Quantity if text.is_empty() => "0".to_owned(),
        FlagType::Version if text.is_empty() => "false".to_owned(),
        FlagType::Texts => csv_list(flags.list(name)),
        FlagType::TextArray => csv_list(flags.texts(name)),
        FlagType::Pairs => csv_list(sorted_pairs(flags.pairs(name))),
        FlagType::Ints => format!("[{}]", flags.texts(name).join(",")),
        FlagType::NamedCertificate => format!("[{}]", flags.texts(name).join(";")),
        FlagType::Switches => sorted_pairs(flags.switches(name)).join(","),
        FlagType::Pair => flags.texts(name).join(","),
        FlagType::Gates => {
            let gates = flags.gates(name).into_iter();
            let gates = gates.map(|(component, gate, is_enabled)| format!("{component}:{gate}={is_enabled}"));
            gates.collect::<Vec<_>>().join(",")
        }
        FlagType::Text
        | FlagType::Ip
        | FlagType::Quantity
        | FlagType::Version
        | FlagType::PortRange
        | FlagType::Pattern => without_credentials(text),
    }
}

fn sorted_pairs(pairs: impl IntoIterator<Item = (String, String)>) -> Vec<String> {
    BTreeMap::from_iter(pairs).iter().map(|(key, value)| format!("{key}={value}")).collect()
}

/// `[a,"b,c"]`
fn csv_list(elements: Vec<String>) -> String {
    let field = |element: String| {
        let element = without_credentials(&element);
        if element.contains([',', '"', '\n']) {
            format!("\"{}\"", element.replace('"', "\"\""))
        } else {
            element
        }
    };
    format!("[{}]", elements.into_iter().map(field).collect::<Vec<_>>().join(","))
}

/// Redacts all between the scheme of a URL and its last `@`.
fn without_credentials(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else { return text.to_owned() };
    match rest.rsplit_once('@') {
        Some((_, host)) => format!("{scheme}://{REDACTED}@{host}"),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All but the redacted URLs are the values of kube-apiserver 1.36.
    #[test]
    fn values_are_printed_as_by_pflag_and_without_passwords() {
        for (name, set, expected) in [
            ("allow-privileged", None, "false"),
            ("goaway-chance", None, "0"),
            ("livez-grace-period", None, "0s"),
            ("oidc-signing-algs", None, "[RS256]"),
            ("tls-curve-preferences", None, "[]"),
            ("allow-metric-labels", Some("a,b=c"), r#"["a,b=c"]"#),
            ("authorization-mode", Some("Node,RBAC"), "[Node,RBAC]"),
            (
                "feature-gates",
                Some("WatchList=true,ComponentFlagz=true"),
                ":WatchList=true,:ComponentFlagz=true",
            ),
            ("request-timeout", Some("90s"), "1m30s"),
            ("runtime-config", Some("apps/v1,api/all=true"), "api/all=true,apps/v1="),
            ("tls-sni-cert-key", Some("a.crt,a.key:a.b,c"), "[a.crt,a.key:a.b,c]"),
            (
                "etcd-servers",
                Some("https://root:p@ss@a:2379,http://b"),
                "[https://CLASSIFIED@a:2379,http://b]",
            ),
            ("oidc-issuer-url", Some("https://user:secret@a/b"), "https://CLASSIFIED@a/b"),
        ] {
            let word = set.map(|value| format!("--{name}={value}"));
            let flags = FlagValues::from_words(word.as_deref().as_slice()).unwrap();
            assert_eq!(values(&flags)[name], expected);
        }
    }
}
