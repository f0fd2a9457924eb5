//! Authorization flags.

use super::OptionErrors;
use super::authentication::review_version;
use super::read::duration;
use crate::flags::FlagValues;
use pintle_config::{AuthorizationConfig, AuthorizationMode, AuthorizationWebhookConfig, FailurePolicy};
use std::time::Duration;

/// Timeout of requests to the webhook of `--authorization-webhook-config-file`.
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(30);

const NO_AUTHORIZER: &str = "no authorizer is configured: set --authorization-mode=Node,RBAC or --authorization-config. \
                             With --authorization-mode=AlwaysAllow, every user and every Pod may do everything";

/// Reads the authorizers.
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors) -> AuthorizationConfig {
    if let Some(config_file) = flags.path("authorization-config") {
        let has_webhook_flag = flags.names().any(|flag| flag.starts_with("authorization-webhook-"));
        if has_webhook_flag || flags.has("authorization-mode") {
            errors.add("--authorization-config can not be combined with --authorization-mode or --authorization-webhook-*");
        }
        return AuthorizationConfig {
            config_file: Some(config_file),
            policy_file: flags.path("authorization-policy-file"),
            ..AuthorizationConfig::default()
        };
    }

    let modes = modes(flags, errors);
    check_mode_file(flags, "authorization-policy-file", AuthorizationMode::Abac, &modes, errors);
    check_mode_file(flags, "authorization-webhook-config-file", AuthorizationMode::Webhook, &modes, errors);

    AuthorizationConfig {
        policy_file: flags.path("authorization-policy-file"),
        webhook: webhook(flags, errors),
        config_file: None,
        modes,
    }
}

fn modes(flags: &FlagValues, errors: &mut OptionErrors) -> Vec<AuthorizationMode> {
    let names = flags.list("authorization-mode");
    // kube-apiserver defaults to AlwaysAllow, with which the token of any Pod reads all Secrets.
    if names.is_empty() {
        errors.add(NO_AUTHORIZER);
    }

    let mut modes = Vec::new();
    for name in names {
        match AuthorizationMode::ALL.iter().find(|mode| mode.name() == name) {
            None => {
                let known = AuthorizationMode::ALL.map(AuthorizationMode::name).join(", ");
                errors.add(format!("--authorization-mode {name:?} is not a valid mode; there are {known}"));
            }
            Some(mode) if modes.contains(mode) => {
                errors.add(format!("--authorization-mode has {name} more than once"));
            }
            Some(mode) => modes.push(*mode),
        }
    }
    modes
}

/// Checks that a mode's configuration file is set if and only if the mode is.
fn check_mode_file(
    flags: &FlagValues,
    flag: &str,
    mode: AuthorizationMode,
    modes: &[AuthorizationMode],
    errors: &mut OptionErrors,
) {
    let name = mode.name();
    match (modes.contains(&mode), flags.path(flag).is_some()) {
        (true, false) => errors.add(format!("--authorization-mode={name} needs --{flag}")),
        (false, true) => errors.add(format!("--{flag} needs --authorization-mode={name}")),
        _ => {}
    }
}

fn webhook(flags: &FlagValues, errors: &mut OptionErrors) -> Option<AuthorizationWebhookConfig> {
    let mut ttl = |flag| errors.take(duration(flags, flag));
    let authorized_ttl = ttl("authorization-webhook-cache-authorized-ttl");
    let unauthorized_ttl = ttl("authorization-webhook-cache-unauthorized-ttl");

    let config_file = flags.path("authorization-webhook-config-file")?;
    let version = errors.take(review_version(flags, "authorization-webhook-version"));
    Some(AuthorizationWebhookConfig {
        name: "default".to_owned(),
        config_file,
        version,
        authorized_ttl,
        unauthorized_ttl,
        timeout: WEBHOOK_TIMEOUT,
        failure_policy: FailurePolicy::NoOpinion,
        match_conditions: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::AuthorizationMode::*;
    use super::*;
    use crate::options::read_words;

    fn modes(words: &[&str]) -> Result<Vec<AuthorizationMode>, Vec<String>> {
        Ok(read_words(words, |flags, errors, _| read(flags, errors))?.0.modes)
    }

    #[test]
    fn modes_are_read_in_order() {
        let cases: [(&[&str], &[AuthorizationMode]); 4] = [
            (&["--authorization-mode=AlwaysAllow"], &[AlwaysAllow]),
            (&["--authorization-mode=Node,RBAC"], &[Node, Rbac]),
            (&["--authorization-mode=AlwaysDeny"], &[AlwaysDeny]),
            (&["--authorization-config=a.yaml"], &[]),
        ];
        for (words, found) in cases {
            assert_eq!(modes(words).as_deref(), Ok(found), "{words:?}");
        }
    }

    #[test]
    fn invalid_modes_are_errors() {
        let cases: [(&[&str], &str); 7] = [
            (
                &["--authorization-mode=Rbac"],
                "--authorization-mode \"Rbac\" is not a valid mode; there are ABAC, AlwaysAllow, AlwaysDeny, Node, RBAC, Webhook",
            ),
            (&["--authorization-mode=RBAC,RBAC"], "--authorization-mode has RBAC more than once"),
            (&[], NO_AUTHORIZER),
            (&["--authorization-mode="], NO_AUTHORIZER),
            (&["--authorization-mode=ABAC"], "--authorization-mode=ABAC needs --authorization-policy-file"),
            (
                &["--authorization-mode=RBAC", "--authorization-webhook-config-file=a"],
                "--authorization-webhook-config-file needs --authorization-mode=Webhook",
            ),
            (
                &["--authorization-mode=RBAC", "--authorization-config=a"],
                "--authorization-config can not be combined with --authorization-mode or --authorization-webhook-*",
            ),
        ];
        cases.iter().for_each(|(words, error)| assert_eq!(modes(words), Err(vec![(*error).to_owned()])));
    }
}
