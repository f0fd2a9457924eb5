//! Authentication flags.

use super::read::duration;
use super::{Certificate, OptionErrors, Tls};
use crate::flags::FlagValues;
use pintle_config::{
    AuthenticationConfig, AuthorizationMode, FrontProxyConfig, OidcConfig, ServiceAccountConfig,
    TokenWebhookConfig,
};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// Limits of `--service-account-max-token-expiration`: one hour and 2^32 seconds.
const MAX_EXPIRATION: RangeInclusive<Duration> = Duration::from_secs(3600)..=Duration::from_secs(1 << 32);

/// Reads the accepted credentials.
pub(super) fn read(
    flags: &FlagValues,
    tls: &Tls,
    modes: &[AuthorizationMode],
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> AuthenticationConfig {
    AuthenticationConfig {
        anonymous: anonymous(flags, modes, warnings),
        anonymous_is_set: flags.has("anonymous-auth"),
        token_file: flags.path("token-auth-file"),
        front_proxy: front_proxy(flags, errors, warnings),
        bootstrap_tokens: flags.bool("enable-bootstrap-token-auth"),
        api_audiences: flags.list("api-audiences"),
        service_accounts: service_accounts(flags, tls, errors),
        oidc: oidc(flags, errors),
        config_file: flags.path("authentication-config"),
        webhook: webhook(flags, errors),
    }
}

fn anonymous(flags: &FlagValues, modes: &[AuthorizationMode], warnings: &mut Vec<String>) -> bool {
    let is_on = flags.bool("anonymous-auth");
    if is_on && modes.contains(&AuthorizationMode::AlwaysAllow) {
        warnings.push(
            "--anonymous-auth is off: with --authorization-mode=AlwaysAllow anonymous users would be authorized for everything"
                .to_owned(),
        );
        return false;
    }
    is_on
}

fn front_proxy(
    flags: &FlagValues,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> FrontProxyConfig {
    let proxy = FrontProxyConfig {
        client_ca: flags.path("requestheader-client-ca-file"),
        allowed_names: flags.list("requestheader-allowed-names"),
        username_headers: flags.list("requestheader-username-headers"),
        uid_headers: flags.list("requestheader-uid-headers"),
        group_headers: flags.list("requestheader-group-headers"),
        extra_prefixes: flags.list("requestheader-extra-headers-prefix"),
    };

    for (flag, names) in [
        ("requestheader-username-headers", &proxy.username_headers),
        ("requestheader-uid-headers", &proxy.uid_headers),
        ("requestheader-group-headers", &proxy.group_headers),
        ("requestheader-extra-headers-prefix", &proxy.extra_prefixes),
        ("requestheader-allowed-names", &proxy.allowed_names),
    ] {
        if names.iter().any(|name| name.trim().is_empty()) {
            errors.add(format!("--{flag} contains an empty name"));
        }
    }

    for (flag, names, standard) in [
        ("requestheader-username-headers", &proxy.username_headers, "X-Remote-User"),
        ("requestheader-group-headers", &proxy.group_headers, "X-Remote-Group"),
        ("requestheader-extra-headers-prefix", &proxy.extra_prefixes, "X-Remote-Extra-"),
    ] {
        if lacks(names, standard) {
            warnings.push(format!("--{flag} does not contain {standard}: API aggregation will not work"));
        }
    }

    if lacks(&proxy.uid_headers, "X-Remote-Uid") {
        errors.add(
            "--requestheader-uid-headers is set without specifying the standard X-Remote-Uid header - API aggregation will not work",
        );
    }
    proxy
}

/// Whether a header is missing in a list that is not empty.
fn lacks(names: &[String], standard: &str) -> bool {
    !names.is_empty() && !names.iter().any(|name| name.eq_ignore_ascii_case(standard))
}

fn service_accounts(flags: &FlagValues, tls: &Tls, errors: &mut OptionErrors) -> ServiceAccountConfig {
    let issuers = flags.texts("service-account-issuer");
    for (index, issuer) in issuers.iter().enumerate() {
        // An issuer with a colon is a URL (RFC 7519, section 4.1.1).
        if issuer.contains(':') && issuer.parse::<tonic::transport::Uri>().is_err() {
            errors.add(format!("--service-account-issuer {issuer:?} contains a ':' but is not a valid URL"));
        }
        if issuers[..index].contains(issuer) {
            errors.add(format!("--service-account-issuer has {issuer:?} more than once"));
        }
    }

    let jwks_uri = Some(flags.text("service-account-jwks-uri")).filter(|uri| !uri.is_empty());
    if jwks_uri.is_some_and(|uri| !uri.starts_with("https://")) {
        errors.add("--service-account-jwks-uri requires https scheme");
    }

    let max_expiration = errors.take(duration(flags, "service-account-max-token-expiration"));
    if !max_expiration.is_zero() && !MAX_EXPIRATION.contains(&max_expiration) {
        errors.add("--service-account-max-token-expiration must be between 1 hour and 2^32 seconds");
    }

    let mut key_files: Vec<PathBuf> =
        flags.texts("service-account-key-file").iter().map(Into::into).collect();
    // As in kube-apiserver, the key of the serving certificate is the default.
    if key_files.is_empty()
        && let Certificate::Files { key, .. } = &tls.certificate
    {
        key_files.push(key.clone());
    }

    ServiceAccountConfig {
        jwks_uri: jwks_uri.map(str::to_owned),
        key_files,
        signing_key_file: flags.path("service-account-signing-key-file"),
        signing_endpoint: errors.take(signing_endpoint(flags)),
        lookup: flags.bool("service-account-lookup"),
        extend_expiration: flags.bool("service-account-extend-token-expiration"),
        max_expiration: Some(max_expiration).filter(|limit| !limit.is_zero()),
        issuers,
    }
}

/// Upstream: options.validateServiceAccountTokenSigningConfig
fn signing_endpoint(flags: &FlagValues) -> Result<Option<PathBuf>, String> {
    const FLAG: &str = "service-account-signing-endpoint";
    let Some(socket) = flags.path(FLAG) else { return Ok(None) };

    let has_key_files = flags.path("service-account-signing-key-file").is_some()
        || !flags.texts("service-account-key-file").is_empty();
    if has_key_files {
        return Err(format!(
            "--{FLAG} can't be used with --service-account-signing-key-file or --service-account-key-file"
        ));
    }
    if flags.texts("service-account-issuer").is_empty() {
        return Err(format!("--{FLAG} needs --service-account-issuer"));
    }
    Ok(Some(socket))
}

fn oidc(flags: &FlagValues, errors: &mut OptionErrors) -> Option<OidcConfig> {
    let issuer_url = flags.text("oidc-issuer-url");
    let client_id = flags.text("oidc-client-id");
    let is_set = flags.names().any(|flag| flag.starts_with("oidc-"));
    if is_set && flags.path("authentication-config").is_some() {
        errors.add("--authentication-config and --oidc-* flags are mutually exclusive");
    } else if is_set && (issuer_url.is_empty() || client_id.is_empty()) {
        errors.add(
            "--oidc-issuer-url and --oidc-client-id must be specified together when any --oidc-* flag is set",
        );
    }
    if issuer_url.is_empty() {
        return None;
    }

    let claim = |pair: String| match pair.split_once('=') {
        Some((name, value)) => (name.trim().to_owned(), value.trim().to_owned()),
        None => (pair, String::new()),
    };
    Some(OidcConfig {
        issuer_url: issuer_url.to_owned(),
        client_id: client_id.to_owned(),
        ca_file: flags.path("oidc-ca-file"),
        username_claim: flags.text("oidc-username-claim").to_owned(),
        username_prefix: flags.text("oidc-username-prefix").to_owned(),
        groups_claim: flags.text("oidc-groups-claim").to_owned(),
        groups_prefix: flags.text("oidc-groups-prefix").to_owned(),
        required_claims: flags.texts("oidc-required-claim").into_iter().map(claim).collect(),
        signing_algorithms: flags.list("oidc-signing-algs"),
    })
}

fn webhook(flags: &FlagValues, errors: &mut OptionErrors) -> Option<TokenWebhookConfig> {
    let cache_ttl = errors.take(duration(flags, "authentication-token-webhook-cache-ttl"));
    let config_file = flags.path("authentication-token-webhook-config-file")?;
    let version = errors.take(review_version(flags, "authentication-token-webhook-version"));
    Some(TokenWebhookConfig { config_file, version, cache_ttl })
}

/// Version of the documents for a webhook.
pub(super) fn review_version(flags: &FlagValues, flag: &str) -> Result<String, String> {
    match flags.text(flag) {
        version @ ("v1" | "v1beta1") => Ok(version.to_owned()),
        other => Err(format!("--{flag} must be v1 or v1beta1, but is {other:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::read_words;
    use pintle_config::TlsVersion;

    fn authentication(words: &[&str]) -> Result<AuthenticationConfig, Vec<String>> {
        let certificate = Certificate::Files { certificate: "a.crt".into(), key: "a.key".into() };
        let tls = Tls {
            certificate,
            named: Vec::new(),
            client_ca: None,
            client_crl: None,
            min_version: TlsVersion::Tls12,
            cipher_suites: Vec::new(),
        };
        let modes = [AuthorizationMode::Rbac];
        Ok(read_words(words, |flags, errors, warnings| read(flags, &tls, &modes, errors, warnings))?.0)
    }

    #[test]
    fn service_account_keys_default_to_the_serving_key() {
        let config =
            authentication(&["--service-account-issuer=https://a", "--service-account-issuer=b"]).unwrap();
        assert_eq!(config.service_accounts.key_files, [PathBuf::from("a.key")]);
        assert_eq!(config.audiences(), ["https://a", "b"]);
        assert!(config.service_accounts.lookup && config.service_accounts.extend_expiration);

        let config = authentication(&["--api-audiences=x,y", "--service-account-key-file=b.pub"]).unwrap();
        assert_eq!(config.service_accounts.key_files, [PathBuf::from("b.pub")]);
        assert_eq!(config.audiences(), ["x", "y"]);
    }

    #[test]
    fn signing_endpoint_needs_an_issuer_and_no_key_files() {
        let has_endpoint = |words: &[&str]| {
            let words = [&["--service-account-signing-endpoint=@signer"], words].concat();
            authentication(&words).map(|config| config.service_accounts.signing_endpoint.is_some())
        };
        let issuer = "--service-account-issuer=a";
        assert_eq!(has_endpoint(&[issuer]), Ok(true));
        assert!(has_endpoint(&[]).is_err());
        assert!(has_endpoint(&[issuer, "--service-account-key-file=a.pub"]).is_err());
        assert!(has_endpoint(&[issuer, "--service-account-signing-key-file=a.key"]).is_err());
    }

    #[test]
    fn invalid_combinations_are_errors() {
        for (words, error) in [
            (
                &["--oidc-issuer-url=https://a"][..],
                "--oidc-issuer-url and --oidc-client-id must be specified together when any --oidc-* flag is set",
            ),
            (
                &["--authentication-config=a", "--oidc-username-claim=b"],
                "--authentication-config and --oidc-* flags are mutually exclusive",
            ),
            (
                &["--service-account-issuer=a", "--service-account-issuer=a"],
                "--service-account-issuer has \"a\" more than once",
            ),
            (&["--service-account-jwks-uri=http://a"], "--service-account-jwks-uri requires https scheme"),
            (
                &["--service-account-max-token-expiration=10m"],
                "--service-account-max-token-expiration must be between 1 hour and 2^32 seconds",
            ),
            (
                &["--requestheader-username-headers=a,,b"],
                "--requestheader-username-headers contains an empty name",
            ),
            (
                &["--requestheader-uid-headers=X-Uid"],
                "--requestheader-uid-headers is set without specifying the standard X-Remote-Uid header - API aggregation will not work",
            ),
            (
                &[
                    "--authentication-token-webhook-version=v2",
                    "--authentication-token-webhook-config-file=a",
                ],
                "--authentication-token-webhook-version must be v1 or v1beta1, but is \"v2\"",
            ),
        ] {
            assert_eq!(authentication(words).unwrap_err(), [error]);
        }
    }
}
