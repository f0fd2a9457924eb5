//! TLS flags, with Go's names of versions and cipher suites. Only TLS 1.2 and 1.3 with forward-secret AEAD cipher
//! suites are offered: weaker suites in a list are ignored with a warning, and a list without a supported suite is an
//! error.

use super::{Certificate, OptionErrors, Tls};
use crate::flags::FlagValues;
use pintle_config::TlsVersion;

/// Supported cipher suites of TLS 1.2.
const SUPPORTED: [&str; 6] = [
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
];

/// Alternative names that kube-apiserver accepts.
const OLDER_NAMES: [(&str, &str); 2] = [
    ("TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256"),
    ("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"),
];

/// Cipher suites that kube-apiserver accepts and that are never offered for TLS 1.2: no forward secrecy, CBC or RC4.
/// Those of TLS 1.3 are always enabled.
const NOT_CONFIGURABLE: [&str; 19] = [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA",
    "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
    "TLS_ECDHE_RSA_WITH_RC4_128_SHA",
    "TLS_RSA_WITH_3DES_EDE_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA",
    "TLS_RSA_WITH_AES_128_CBC_SHA256",
    "TLS_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_RSA_WITH_AES_256_CBC_SHA",
    "TLS_RSA_WITH_AES_256_GCM_SHA384",
    "TLS_RSA_WITH_RC4_128_SHA",
];

/// Supported key exchanges by IANA number: P-256, P-384, X25519, SecP256r1MLKEM768, X25519MLKEM768.
const KEY_EXCHANGES: [u16; 5] = [23, 24, 29, 4587, 4588];
/// Those that only kube-apiserver supports: P-521, SecP384r1MLKEM1024.
const MISSING_KEY_EXCHANGES: [i32; 2] = [25, 4589];

/// Reads the TLS options of the server.
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors, warnings: &mut Vec<String>) -> Tls {
    let names = flags.list("tls-cipher-suites");
    let cipher_suites = errors.take(cipher_suites("--tls-cipher-suites", &names, warnings));
    let min_version = errors.take(min_version(flags.text("tls-min-version"), warnings));

    // Only cipher suites of TLS 1.3 are listed, so TLS 1.2 is disabled.
    let only_13 = !names.is_empty() && cipher_suites.is_empty();
    Tls {
        certificate: certificate(flags, errors),
        named: flags.named_certificates("tls-sni-cert-key"),
        client_ca: flags.path("client-ca-file"),
        client_crl: flags.path("client-crl-file"),
        min_version: if only_13 { TlsVersion::Tls13 } else { min_version },
        cipher_suites,
    }
}

fn certificate(flags: &FlagValues, errors: &mut OptionErrors) -> Certificate {
    match (flags.path("tls-cert-file"), flags.path("tls-private-key-file")) {
        (Some(certificate), Some(key)) => return Certificate::Files { certificate, key },
        (Some(_), None) => errors.add("--tls-cert-file needs --tls-private-key-file"),
        (None, Some(_)) => errors.add("--tls-private-key-file needs --tls-cert-file"),
        (None, None) => {}
    }
    Certificate::SelfSigned(flags.path("cert-dir").unwrap_or_else(|| ".".into()))
}

fn min_version(text: &str, warnings: &mut Vec<String>) -> Result<TlsVersion, String> {
    match text {
        "" | "VersionTLS12" => Ok(TlsVersion::Tls12),
        "VersionTLS13" => Ok(TlsVersion::Tls13),
        "VersionTLS10" | "VersionTLS11" => {
            warnings.push(format!("--tls-min-version={text} is not supported: the minimum is TLS 1.2"));
            Ok(TlsVersion::Tls12)
        }
        other => Err(format!("--tls-min-version {other:?} must be VersionTLS12 or VersionTLS13")),
    }
}

/// Supported cipher suites of the list `names` of `flag`.
///
/// # Errors
/// If a name is unknown, or no supported suite is left.
pub(crate) fn cipher_suites(
    flag: &str,
    names: &[String],
    warnings: &mut Vec<String>,
) -> Result<Vec<String>, String> {
    let mut suites = Vec::new();
    for name in names {
        let older = OLDER_NAMES.iter().find(|(older, _)| older == name).map(|(_, current)| *current);
        match older.or_else(|| SUPPORTED.iter().copied().find(|suite| suite == name)) {
            Some(suite) => suites.push(suite.to_owned()),
            None if NOT_CONFIGURABLE.contains(&name.as_str()) => {
                // The cipher suites of TLS 1.3 are not configurable in kube-apiserver either.
                if name.contains("_WITH_") {
                    warnings.push(format!("{flag}: {name} is insecure and ignored"));
                }
            }
            None => {
                let supported = SUPPORTED.join(", ");
                return Err(format!("{flag}: {name:?} is not a cipher suite; supported: {supported}"));
            }
        }
    }

    let has_tls12_names = names.iter().any(|name| name.contains("_WITH_"));
    if suites.is_empty() && has_tls12_names {
        return Err(format!("{flag} has no supported cipher suite; supported: {}", SUPPORTED.join(", ")));
    }
    Ok(suites)
}

/// Supported key exchanges of `--tls-curve-preferences`.
///
/// Upstream: flag.TLSCurvePreferences
///
/// # Errors
/// If a number is unknown or repeated, or no supported one is left.
pub(super) fn key_exchanges(numbers: &[i32], warnings: &mut Vec<String>) -> Result<Vec<u16>, String> {
    const FLAG: &str = "--tls-curve-preferences";
    let choice = format!("supported: {KEY_EXCHANGES:?}");

    let mut supported = Vec::new();
    for (index, number) in numbers.iter().enumerate() {
        if numbers[..index].contains(number) {
            return Err(format!("{FLAG}: duplicate curve preference {number}"));
        }
        match KEY_EXCHANGES.into_iter().find(|known| i32::from(*known) == *number) {
            Some(known) => supported.push(known),
            None if MISSING_KEY_EXCHANGES.contains(number) => {
                warnings.push(format!("{FLAG}: {number} is not supported and ignored"));
            }
            None => return Err(format!("{FLAG}: {number} is not a key exchange; {choice}")),
        }
    }

    if supported.is_empty() && !numbers.is_empty() {
        return Err(format!("{FLAG} has no supported key exchange; {choice}"));
    }
    Ok(supported)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_of_key_exchanges_never_falls_back_to_the_default() {
        let mut warnings = Vec::new();
        assert_eq!(key_exchanges(&[4588, 25, 23], &mut warnings), Ok(vec![4588, 23]));
        assert_eq!(warnings, ["--tls-curve-preferences: 25 is not supported and ignored"]);
        for invalid in [&[25][..], &[23, 23], &[23, 0], &[23, 65_559]] {
            assert!(key_exchanges(invalid, &mut warnings).is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn insecure_cipher_suites_are_never_offered() {
        let suites = |names: &[&str]| {
            let names: Vec<String> = names.iter().map(ToString::to_string).collect();
            cipher_suites("--tls-cipher-suites", &names, &mut Vec::new())
        };
        assert_eq!(suites(&[]), Ok(vec![]));
        assert_eq!(suites(&["TLS_AES_128_GCM_SHA256"]), Ok(vec![]));
        assert_eq!(
            suites(&["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "TLS_RSA_WITH_AES_128_CBC_SHA"]),
            Ok(vec!["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256".to_owned()])
        );

        let insecure = suites(&["TLS_RSA_WITH_AES_128_CBC_SHA"]).unwrap_err();
        assert!(insecure.contains("has no supported cipher suite"));
        let unknown = suites(&["TLS_NONSENSE"]).unwrap_err();
        assert!(unknown.starts_with("--tls-cipher-suites: \"TLS_NONSENSE\" is not a"));
    }

    #[test]
    fn cipher_suites_of_tls_1_3_alone_disable_tls_1_2() {
        let flags = FlagValues::from_words(&["--tls-cipher-suites=TLS_AES_128_GCM_SHA256"]).unwrap();
        let tls = read(&flags, &mut OptionErrors::default(), &mut Vec::new());
        assert_eq!(tls.min_version, TlsVersion::Tls13);
    }

    #[test]
    fn certificates_for_names_are_read() {
        let flags = FlagValues::from_words(&[
            "--tls-sni-cert-key=a.crt,a.key",
            "--tls-sni-cert-key=b.crt,b.key:*.b.io, b.io",
        ]);
        let tls = read(&flags.unwrap(), &mut OptionErrors::default(), &mut Vec::new());
        let named = |name: &str, names: &[&str]| pintle_config::NamedCertificate {
            certificate: format!("{name}.crt").into(),
            key: format!("{name}.key").into(),
            names: names.iter().map(ToString::to_string).collect(),
        };
        assert_eq!(tls.named, [named("a", &[]), named("b", &["*.b.io", "b.io"])]);

        for malformed in ["a.crt", "a.crt,", "a,b,c:d"] {
            assert!(FlagValues::from_words(&[&format!("--tls-sni-cert-key={malformed}")]).is_err());
        }
    }

    #[test]
    fn minimum_version_and_certificate_files_are_validated() {
        let mut warnings = Vec::new();
        assert_eq!(min_version("VersionTLS13", &mut warnings), Ok(TlsVersion::Tls13));
        assert_eq!(min_version("VersionTLS10", &mut warnings), Ok(TlsVersion::Tls12));
        assert_eq!(warnings, ["--tls-min-version=VersionTLS10 is not supported: the minimum is TLS 1.2"]);

        let mut errors = OptionErrors::default();
        certificate(&FlagValues::from_words(&["--tls-cert-file=a"]).unwrap(), &mut errors);
        assert_eq!(errors.0, ["--tls-cert-file needs --tls-private-key-file"]);
    }
}
