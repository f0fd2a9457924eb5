//! The flags of an API server that decide who may do what, and their digests. Servers publish the digests, and
//! `pintle install` compares them with those of a bundle.

use aws_lc_rs::digest::{Context, SHA256};

/// A gauge with one series for each of [`FLAGS`].
pub const METRIC: &str = "pintle_access_setting_info";
/// The digest of a flag that is not on the command line.
pub const UNSET: &str = "unset";

/// What counts of a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Its values.
    Values,
    /// The files that it names, whatever their paths. The server reads them once.
    Files,
    /// The same for files that the server reads again when they change.
    ReloadedFiles,
}

/// The keys for stored values are missing, because they have upstream's metric.
pub const FLAGS: [(&str, Content); 39] = [
    ("admission-control", Content::Values),
    ("admission-control-config-file", Content::Files),
    ("allow-privileged", Content::Values),
    ("anonymous-auth", Content::Values),
    ("api-audiences", Content::Values),
    ("audit-policy-file", Content::Files),
    ("authentication-config", Content::ReloadedFiles),
    ("authentication-token-webhook-config-file", Content::Files),
    ("authorization-config", Content::ReloadedFiles),
    ("authorization-mode", Content::Values),
    ("authorization-policy-file", Content::Files),
    ("authorization-webhook-config-file", Content::Files),
    ("client-ca-file", Content::ReloadedFiles),
    ("client-crl-file", Content::ReloadedFiles),
    ("disable-admission-plugins", Content::Values),
    ("enable-admission-plugins", Content::Values),
    ("enable-bootstrap-token-auth", Content::Values),
    ("kubelet-certificate-authority", Content::ReloadedFiles),
    ("oidc-ca-file", Content::Files),
    ("oidc-client-id", Content::Values),
    ("oidc-groups-claim", Content::Values),
    ("oidc-groups-prefix", Content::Values),
    ("oidc-issuer-url", Content::Values),
    ("oidc-required-claim", Content::Values),
    ("oidc-signing-algs", Content::Values),
    ("oidc-username-claim", Content::Values),
    ("oidc-username-prefix", Content::Values),
    ("requestheader-allowed-names", Content::Values),
    ("requestheader-client-ca-file", Content::ReloadedFiles),
    ("requestheader-extra-headers-prefix", Content::Values),
    ("requestheader-group-headers", Content::Values),
    ("requestheader-uid-headers", Content::Values),
    ("requestheader-username-headers", Content::Values),
    ("service-account-extend-token-expiration", Content::Values),
    ("service-account-issuer", Content::Values),
    ("service-account-key-file", Content::Files),
    ("service-account-lookup", Content::Values),
    ("service-account-max-token-expiration", Content::Values),
    ("token-auth-file", Content::Files),
];

/// Eight hexadecimal digits, or [`UNSET`] without any part. That is enough to notice a mistake, and says little of a
/// file with tokens.
pub fn digest(parts: &[impl AsRef<[u8]>]) -> String {
    if parts.is_empty() {
        return UNSET.to_owned();
    }

    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(part.as_ref());
        context.update(b"\0");
    }
    format!("{:08x}", u32::from_be_bytes(context.finish().as_ref().as_chunks().0[0]))
}
