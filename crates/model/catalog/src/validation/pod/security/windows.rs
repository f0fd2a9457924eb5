//! `windowsOptions`: group managed service accounts, user names and HostProcess containers.

use crate::validation::field_rules::matches_rule;
use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::visit_containers;
use pintle_meta::{Value, names};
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
pub(super) fn validate_windows_security_context_options(options: &FieldValue<'_>, errors: &mut ErrorList) {
    if !options.is_set() {
        return;
    }

    let name = options.get("gmsaCredentialSpecName");
    if name.is_set() {
        matches_rule(&name, names::dns1123_subdomain, errors);
    }

    let credential_spec = options.get("gmsaCredentialSpec");
    if credential_spec.is_set() && credential_spec.text().is_empty() {
        errors.push(credential_spec.invalid("gmsaCredentialSpec cannot be an empty string"));
    } else if credential_spec.byte_len() > SPEC_MAX {
        errors.push(credential_spec.invalid("gmsaCredentialSpec size must be under 64 KiB"));
    }

    let user = options.get("runAsUserName");
    if user.is_set() {
        errors.extend(user_name_errors(user.text()).into_iter().map(|message| user.invalid(message)));
    }
}

/// Errors of a user name with an optional domain: `DOMAIN\user`.
fn user_name_errors(user_name: &str) -> Vec<String> {
    let format_error = match user_name {
        "" => Some("runAsUserName cannot be an empty string"),
        _ if user_name.contains(|c: char| c.is_ascii_control()) => {
            Some("runAsUserName cannot contain control characters")
        }
        _ if user_name.matches('\\').count() > 1 => {
            Some("runAsUserName cannot contain more than one backslash")
        }
        _ => None,
    };
    if let Some(message) = format_error {
        return vec![message.to_owned()];
    }

    let mut errors = Vec::new();
    let mut reject_if = |is_invalid: bool, message: &str| {
        if is_invalid {
            errors.push(message.to_owned());
        }
    };
    let (domain, user) = match user_name.split_once('\\') {
        Some((domain, user)) => (Some(domain), user),
        None => (None, user_name),
    };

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
        let is_alphanumeric = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
        bytes.len() <= names::LABEL_MAX
            && is_alphanumeric(bytes.first())
            && is_alphanumeric(bytes.last())
            && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || *byte == b'-')
    };
    domain.split('.').all(is_label)
}

const HOST_PROCESS: &str = "securityContext.windowsOptions.hostProcess";

/// `hostProcess` of a pod and its containers. Either all containers of a pod are HostProcess containers, or none.
///
/// Upstream: core.validateWindowsHostProcessPod
pub(in crate::validation::pod) fn validate_windows_host_process_pod(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let pod_host_process = spec.get(HOST_PROCESS);
    let mut container_count = 0;
    let mut host_process_count = 0;

    visit_containers(spec, |container| {
        let container_host_process = container.get(HOST_PROCESS);
        container_count += 1;
        if container_host_process.is_set()
            && pod_host_process.is_set()
            && container_host_process.flag() != pod_host_process.flag()
        {
            let detail = format!(
                "pod hostProcess value must be identical if both are specified, was {}",
                pod_host_process.flag()
            );
            errors.push(container_host_process.invalid(detail));
        }

        let effective =
            if container_host_process.is_set() { &container_host_process } else { &pod_host_process };
        host_process_count += usize::from(effective.flag());
    });

    if host_process_count == 0 {
        return;
    }

    if host_process_count != container_count {
        let detail =
            "If pod contains any hostProcess containers then all containers must be HostProcess containers";
        errors.push(spec.with_value(&"".into()).invalid(detail));
    }

    let host_network = spec.get("hostNetwork");
    if !host_network.flag() {
        let detail = "hostNetwork must be true if pod contains any hostProcess containers";
        errors.push(host_network.with_value(&Value::Bool(false)).invalid(detail));
    }

    if !options.allows_privileged {
        errors.push(spec.forbidden("hostProcess containers are disallowed by cluster policy"));
    }
}

#[cfg(test)]
mod tests {
    use super::user_name_errors;

    #[test]
    fn validates_user_names_and_domains() {
        for user_name in ["a", "DOMAIN\\user", "very-long.example.com\\a b", "NT AUTHORITY\\NETWORK SERVICE"]
        {
            assert!(user_name_errors(user_name).is_empty(), "{user_name}");
        }

        for (user_name, error) in [
            ("", "runAsUserName cannot be an empty string"),
            ("a\n", "runAsUserName cannot contain control characters"),
            ("a\\b\\c", "runAsUserName cannot contain more than one backslash"),
            (".a\\b", "runAsUserName's Domain doesn't match the NetBios nor the DNS format"),
            ("a\\", "runAsUserName's User cannot be empty"),
            ("..", "runAsUserName's User cannot contain only periods or spaces"),
            ("a@b", r#"runAsUserName's User cannot contain the following characters: "/\:;|=,+*?<>@[]"#),
        ] {
            assert_eq!(user_name_errors(user_name), [error], "{user_name}");
        }
    }
}
