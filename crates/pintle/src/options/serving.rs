//! Flags of the HTTPS port.

use super::{OptionErrors, tls};
use crate::flags::{FlagValues, flagz};
use http::HeaderValue;
use pintle_config::ServingConfig;
use pintle_meta::regexp::Regexp;
use std::sync::Arc;

/// Reads the settings of the port.
pub(super) fn read(
    flags: &FlagValues,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> ServingConfig {
    let hostname = flags.text("external-hostname");
    ServingConfig {
        profiling: flags.bool("profiling"),
        flags: flagz::values(flags),
        plain_git_version: flags.bool("plain-git-version"),
        external_hostname: if hostname.is_empty() { None } else { Some(hostname.to_owned()) },
        advertise_port: errors.take(advertise_port(flags)),
        share_port: flags.bool("permit-port-sharing"),
        disable_http2: flags.bool("disable-http2-serving"),
        key_exchanges: errors.take(tls::key_exchanges(&flags.ints("tls-curve-preferences"), warnings)),
        strict_transport_security: strict_transport_security(flags, errors),
        cors_origins: cors_origins(flags, errors),
        concurrency: super::concurrency::read(flags, errors),
    }
}

fn advertise_port(flags: &FlagValues) -> Result<Option<u16>, String> {
    let port = flags.int("advertise-port");
    match u16::try_from(port) {
        Ok(0) => Ok(None),
        Ok(port) => Ok(Some(port)),
        Err(_) => Err(format!("--advertise-port must be from 0 to 65535, but is {port}")),
    }
}

/// Upstream: options.validateHSTSDirectives
fn strict_transport_security(flags: &FlagValues, errors: &mut OptionErrors) -> Option<HeaderValue> {
    const FLAG: &str = "strict-transport-security-directives";

    let mut directives = Vec::new();
    for directive in flags.list(FLAG) {
        let age = directive.strip_prefix("max-age=");
        let is_age = age.is_some_and(|age| !age.contains('=') && HeaderValue::from_str(age).is_ok());
        if is_age || directive == "includeSubDomains" || directive == "preload" {
            directives.push(directive);
        } else {
            errors.add(format!(
                "--{FLAG}: {directive:?} is invalid; use max-age=SECONDS, includeSubDomains or preload"
            ));
        }
    }

    if directives.is_empty() {
        return None;
    }
    Some(HeaderValue::try_from(directives.join("; ")).expect("each directive is valid in a header"))
}

fn cors_origins(flags: &FlagValues, errors: &mut OptionErrors) -> Arc<[Regexp]> {
    let mut origins = Vec::new();
    for pattern in flags.list("cors-allowed-origins") {
        match origin_pattern(&pattern) {
            Ok(origin) => origins.push(origin),
            Err(why) => errors.add(format!("--cors-allowed-origins: {pattern:?} is invalid: {why}")),
        }
    }
    origins.into()
}

/// Upstream: options.validateCorsAllowedOriginList
fn origin_pattern(pattern: &str) -> Result<Regexp, String> {
    let regexp = Regexp::new(pattern);
    regexp.program().map_err(ToString::to_string)?;

    // `example.com` would also match `https://example.com.other.org` (CVE-2022-1996).
    let pins_start = pattern.contains('^') || pattern.contains("//");
    let pins_end = pattern.contains(['$', ':']);
    if !pins_start || !pins_end {
        return Err(
            r"it must match the start and the end of the host, such as //example\.com(:|$)".to_owned()
        );
    }
    Ok(regexp)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn serving(word: &str) -> (ServingConfig, Vec<String>) {
        let mut errors = OptionErrors::default();
        let config = read(&FlagValues::from_words(&[word]).unwrap(), &mut errors, &mut Vec::new());
        (config, errors.0)
    }

    #[test]
    fn invalid_directives_are_errors() {
        let (config, errors) =
            serving("--strict-transport-security-directives=max-age=60,,always,max-age=1=2,preload");
        assert_eq!(config.strict_transport_security.unwrap(), "max-age=60; preload");
        assert_eq!(errors.len(), 3, "{errors:?}");
    }

    #[test]
    fn origins_that_are_invalid_or_not_pinned_are_errors() {
        let (config, errors) = serving(r"--cors-allowed-origins=.*,//a\.io,a\.io$,,^($,//a\.io(:|$)");
        let sources: Vec<&str> = config.cors_origins.iter().map(Regexp::source).collect();
        assert_eq!(sources, [r"//a\.io(:|$)"]);
        assert_eq!(errors.len(), 5, "{errors:?}");
    }
}
