//! `windowsOptions`: group managed service accounts and user names.

use crate::validation::pod::steps::matches_rule;
use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Bytes of a credential spec.
const SPEC_MAX: usize = 64 * 1024;
/// Domains are shorter than this number of bytes.
const DOMAIN_LIMIT: usize = 256;
/// Bytes of a user name.
const USER_MAX: usize = 104;

/// Windows options of a pod or container, if set.
///
/// Upstream: core.validateWindowsSecurityContextOptions
pub(super) fn options(options: &FieldValue<'_>, errors: &mut ErrorList) {
    if !options.is_set() {
        return;
    }
    let name = options.get("gmsaCredentialSpecName");
    if name.is_set() {
        matches_rule(&name, names::dns1123_subdomain, errors);
    }
    let spec = options.get("gmsaCredentialSpec");
    if spec.is_set() && spec.text().is_empty() {
        errors.push(spec.invalid("gmsaCredentialSpec cannot be an empty string"));
    } else if spec.byte_len() > SPEC_MAX {
        errors.push(spec.invalid("gmsaCredentialSpec size must be under 64 KiB"));
    }
    let user = options.get("runAsUserName");
    if user.is_set() {
        errors.extend(account_errors(user.text()).into_iter().map(|message| user.invalid(message)));
    }
}

/// Errors of a user name with an optional domain: `DOMAIN\user`.
fn account_errors(account: &str) -> Vec<String> {
    let whole = match account {
        "" => Some("runAsUserName cannot be an empty string"),
        _ if account.contains(|c: char| c.is_ascii_control()) => {
            Some("runAsUserName cannot contain control characters")
        }
        _ if account.matches('\\').count() > 1 => {
            Some("runAsUserName cannot contain more than one backslash")
        }
        _ => None,
    };
    if let Some(message) = whole {
        return vec![message.to_owned()];
    }
    let mut errors = Vec::new();
    let mut reject_if = |is_bad: bool, message: &str| errors.extend(is_bad.then(|| message.to_owned()));
    let (domain, user) =
        account.split_once('\\').map_or((None, account), |(domain, user)| (Some(domain), user));
    if let Some(domain) = domain {
        reject_if(domain.len() >= DOMAIN_LIMIT, "runAsUserName's Domain length must be under 256 characters");
        reject_if(
            !is_net_bios_domain(domain) && !is_dns_domain(domain),
            "runAsUserName's Domain doesn't match the NetBios nor the DNS format",
        );
    }
    reject_if(user.is_empty(), "runAsUserName's User cannot be empty");
    reject_if(user.len() > USER_MAX, "runAsUserName's User length must not be longer than 104 characters");
    reject_if(
        !user.is_empty() && user.chars().all(|c| matches!(c, '.' | ' ')),
        "runAsUserName's User cannot contain only periods or spaces",
    );
    reject_if(
        user.contains(|c| r#""/\:;|=,+*?<>@[]"#.contains(c)),
        r#"runAsUserName's User cannot contain the following characters: "/\:;|=,+*?<>@[]"#,
    );
    errors
}

fn is_net_bios_domain(domain: &str) -> bool {
    let is_allowed = |c: char| !r#"\/:*?"<>|"#.contains(c);
    (1..=15).contains(&domain.chars().count()) && !domain.starts_with('.') && domain.chars().all(is_allowed)
}

fn is_dns_domain(domain: &str) -> bool {
    let is_label = |label: &str| {
        let bytes = label.as_bytes();
        let outer = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
        bytes.len() <= names::LABEL_MAX
            && outer(bytes.first())
            && outer(bytes.last())
            && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'-')
    };
    domain.split('.').all(is_label)
}

#[cfg(test)]
mod tests {
    use super::account_errors;

    #[test]
    fn validates_user_names_and_domains() {
        for account in ["a", "DOMAIN\\user", "very-long.example.com\\a b", "NT AUTHORITY\\NETWORK SERVICE"] {
            assert!(account_errors(account).is_empty(), "{account}");
        }
        for (account, error) in [
            ("", "runAsUserName cannot be an empty string"),
            ("a\n", "runAsUserName cannot contain control characters"),
            ("a\\b\\c", "runAsUserName cannot contain more than one backslash"),
            (".a\\b", "runAsUserName's Domain doesn't match the NetBios nor the DNS format"),
            ("a\\", "runAsUserName's User cannot be empty"),
            ("..", "runAsUserName's User cannot contain only periods or spaces"),
            ("a@b", r#"runAsUserName's User cannot contain the following characters: "/\:;|=,+*?<>@[]"#),
        ] {
            assert_eq!(account_errors(account), [error], "{account}");
        }
    }
}
