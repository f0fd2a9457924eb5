//! The rules for names, labels and keys (k8s.io/apimachinery's validation). Each check returns a list of messages.
//!
//! An empty list means that the text is valid. The messages quote Kubernetes' regular expressions because clients show
//! them. The checks do not use them: they are loops that look at each byte once. Kubernetes has these rules in two
//! packages that differ in one word: the rules of labels count "bytes", the others "characters".

mod ascii;
mod cidr;
mod dns;
mod ip;
mod keys;
mod labels;
mod object_name;

pub use cidr::{cidr, cidr_warnings, interface_address, legacy_cidr};
pub use dns::{
    dns1035_label, dns1123_label, dns1123_subdomain, dns1123_subdomain_with_underscore,
    fully_qualified_domain_name, fully_qualified_name, wildcard_dns1123_subdomain,
};
pub use ip::{ip_address, ip_address_warning, legacy_ip_address};
pub use keys::{
    c_identifier, config_map_key, domain_prefixed_path, http_header_name, percent, port_name, port_number,
    relaxed_env_var_name,
};
pub use labels::{label_value, qualified_name};
pub use object_name::{
    NameRule, mask_trailing_dash, name_is_dns_label, name_is_dns_subdomain, name_is_dns1035_label,
    name_is_path_segment, path_segment_name, path_segment_prefix,
};

/// Maximum length of a DNS label in bytes.
pub const LABEL_MAX: usize = 63;
/// Maximum length of a DNS subdomain in bytes.
pub const SUBDOMAIN_MAX: usize = 253;

/// The message for text that does not match: the rule, examples, and Kubernetes' regular expression.
pub fn regex_message(rule: &str, regex: &str, examples: &[&str]) -> String {
    if examples.is_empty() {
        return format!("{rule} (regex used for validation is '{regex}')");
    }
    let examples: Vec<String> = examples.iter().map(|example| format!("'{example}', ")).collect();
    format!("{rule} (e.g. {}regex used for validation is '{regex}')", examples.join(" or "))
}

/// The message for text that is too long.
pub fn max_len_message(max: usize) -> String {
    format!("must be no more than {max} characters")
}

/// The message for a number outside a range.
pub fn range_message(low: i64, high: i64) -> String {
    format!("must be between {low} and {high}, inclusive")
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::random::Rng;

    #[test]
    fn no_rule_panics_on_random_text() {
        let alphabet = ['a', 'Z', '0', '-', '_', '.', '/', '%', '*', '=', ':', ' ', 'é', '\0'];
        let mut rng = Rng::new(1);

        for turn in 0..20_000 {
            let text: String = (0..turn % 9).map(|_| rng.choose(&alphabet)).collect();

            for rule in [
                dns1035_label,
                dns1123_label,
                dns1123_subdomain,
                dns1123_subdomain_with_underscore,
                wildcard_dns1123_subdomain,
                c_identifier,
                config_map_key,
                http_header_name,
                percent,
                port_name,
                relaxed_env_var_name,
                label_value,
                qualified_name,
                path_segment_name,
                path_segment_prefix,
                ip_address,
                cidr,
                interface_address,
            ] {
                rule(&text);
            }
            for rule in [fully_qualified_name, fully_qualified_domain_name] {
                rule("f", &text);
            }
            ip_address_warning("f", &text);
            cidr_warnings("f", &text);
            domain_prefixed_path("f", &text);
            name_is_dns_subdomain(&text, true);
        }
    }
}
