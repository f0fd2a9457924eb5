//! Users that an authenticating proxy names in request headers. The proxy's client certificate is verified
//! before the value of any header is read.
//!
//! Upstream: x509.Verifier, headerrequest.AuthenticateRequest

use http::{HeaderMap, HeaderName, HeaderValue};
use pintle_config::FrontProxyConfig;
use pintle_identity::{ClientCertificate, User, unescaped_extra_key};
use pintle_tls::{CaBundle, InvalidCertificate};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Standard names of the headers, which are never forwarded to kubelets and pods, whatever names are
/// configured.
const STANDARD_NAMES: [&str; 3] = ["x-remote-user", "x-remote-uid", "x-remote-group"];
/// Standard prefix of headers with extra attributes.
const STANDARD_EXTRA_PREFIX: &str = "x-remote-extra-";
/// Extra attribute in which a peer API server sends the UID, if no header is configured for that. The header
/// X-Remote-Uid can't be trusted then: other proxies may pass it on from their clients, which they never do with
/// extra attributes.
const PEER_UID: &str = "pintle.io/peer-uid";

/// Trusted proxies, and the headers in which they name the user.
#[derive(Clone, Debug, Default)]
pub struct FrontProxy {
    /// Allowed common names of the proxy's certificate; empty for any.
    allowed_names: Vec<String>,
    username_headers: Vec<HeaderName>,
    uid_headers: Vec<HeaderName>,
    group_headers: Vec<HeaderName>,
    /// In lower case, as all names in a [`HeaderMap`].
    extra_prefixes: Vec<String>,
}

/// Client certificate that is not the one of a trusted proxy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum UntrustedProxy {
    #[error(transparent)]
    Certificate(#[from] InvalidCertificate),
    #[error("x509: subject with cn={0} is not in the allowed list")]
    CommonName(String),
}

impl FrontProxy {
    /// Reads the settings. Names that no header can have are ignored.
    pub fn new(config: &FrontProxyConfig) -> FrontProxy {
        let parsed = |names: &[String]| names.iter().filter_map(|name| name.parse().ok()).collect();

        FrontProxy {
            allowed_names: config.allowed_names.clone(),
            username_headers: parsed(&config.username_headers),
            uid_headers: parsed(&config.uid_headers),
            group_headers: parsed(&config.group_headers),
            extra_prefixes: config.extra_prefixes.iter().map(|prefix| prefix.to_ascii_lowercase()).collect(),
        }
    }

    /// User of a request from a trusted proxy; `None` if the client has no certificate, or the proxy names no
    /// user.
    pub(super) fn user(
        &self,
        certificate: &ClientCertificate,
        authorities: Option<&Arc<CaBundle>>,
        now: Duration,
        headers: &HeaderMap,
    ) -> Result<Option<User>, UntrustedProxy> {
        let Some(common_name) = certificate.common_name(authorities, now)? else { return Ok(None) };
        if !self.allowed_names.is_empty() && !self.allowed_names.contains(&common_name) {
            return Err(UntrustedProxy::CommonName(common_name));
        }

        Ok(self.named_user(headers))
    }

    /// Whether a request has a header with which a proxy names a user.
    pub(super) fn has_user_header(&self, headers: &HeaderMap) -> bool {
        self.username_headers.iter().any(|name| headers.contains_key(name))
    }

    /// User that the headers name. The caller must have verified the proxy.
    pub fn named_user(&self, headers: &HeaderMap) -> Option<User> {
        let name = first_value(headers, &self.username_headers)?;

        let mut extra = self.extra(headers);
        let uid_from_peer = extra.remove(PEER_UID).and_then(|values| values.into_iter().next());
        let uid = first_value(headers, &self.uid_headers).or(uid_from_peer).unwrap_or_default();

        let groups = self.group_headers.iter().flat_map(|name| headers.get_all(name));
        let groups = groups.filter(|group| !group.is_empty()).map(text).collect();

        Some(User { name, uid, groups, extra: extra.into_iter().collect(), impersonator: None })
    }

    /// The user to name in a request to a peer API server, so that a peer with the same settings gets its UID.
    pub fn user_for_peer(&self, user: &User) -> User {
        let mut named = user.clone();
        // Nobody may choose a UID by an extra attribute of their own.
        named.extra.retain(|(key, _)| key != PEER_UID);

        if self.uid_headers.is_empty() && !user.uid.is_empty() {
            named.extra.push((PEER_UID.to_owned(), vec![user.uid.clone()]));
        }
        named
    }

    /// Extra attributes by key.
    fn extra(&self, headers: &HeaderMap) -> BTreeMap<String, Vec<String>> {
        let mut extra: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for prefix in &self.extra_prefixes {
            for (name, value) in headers {
                if let Some(key) = name.as_str().strip_prefix(prefix.as_str()) {
                    extra.entry(unescaped_extra_key(key)).or_default().push(text(value));
                }
            }
        }
        extra
    }

    /// Whether a header with this name can name a user.
    pub fn has_identity(&self, name: &HeaderName) -> bool {
        STANDARD_NAMES.contains(&name.as_str())
            || name.as_str().starts_with(STANDARD_EXTRA_PREFIX)
            || self.username_headers.contains(name)
            || self.uid_headers.contains(name)
            || self.group_headers.contains(name)
            || self.extra_prefixes.iter().any(|prefix| name.as_str().starts_with(prefix))
    }
}

/// Value of the first of these headers that is not empty.
fn first_value(headers: &HeaderMap, names: &[HeaderName]) -> Option<String> {
    let mut values = names.iter().filter_map(|name| headers.get(name));
    values.find(|value| !value.is_empty()).map(text)
}

fn text(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::pki::{Authority, Subject};
    use pintle_tls::Certificate;

    fn proxy(allowed_names: &[&str]) -> FrontProxy {
        let texts = |texts: &[&str]| texts.iter().map(ToString::to_string).collect();
        FrontProxy::new(&FrontProxyConfig {
            client_ca: None,
            allowed_names: texts(allowed_names),
            username_headers: texts(&["X-Remote-User", "X-User"]),
            uid_headers: texts(&["X-Remote-Uid"]),
            group_headers: texts(&["X-Remote-Group", "X-Group"]),
            extra_prefixes: texts(&["X-Remote-Extra-", "X-Extra-"]),
        })
    }

    fn headers(fields: &[(&str, &str)]) -> HeaderMap {
        fields
            .iter()
            .map(|(name, value)| (name.parse::<HeaderName>().unwrap(), value.parse::<HeaderValue>().unwrap()))
            .collect()
    }

    #[test]
    fn headers_name_user_groups_and_extra() {
        let user = proxy(&[]).named_user(&headers(&[
            ("x-remote-user", ""),
            ("X-USER", "zed"),
            ("x-user", "second"),
            ("x-remote-uid", "7"),
            ("x-group", "c"),
            ("x-remote-group", "a"),
            ("x-remote-group", ""),
            ("x-remote-group", "b"),
            ("x-extra-scope", "write"),
            ("x-remote-extra-Scope", "read"),
            ("x-remote-extra-Example.com%2fKey", "v w"),
            ("x-remote-extra-100%", ""),
            ("x-remote-extras", "no"),
        ]));

        let user = user.unwrap();
        assert_eq!(user.name.as_str(), "zed");
        assert_eq!(user.uid.as_str(), "7");
        assert_eq!(user.groups, ["a", "b", "c"]);

        let extra: Vec<(&str, Vec<&str>)> = user
            .extra
            .iter()
            .map(|(key, values)| (key.as_str(), values.iter().map(String::as_str).collect()))
            .collect();
        assert_eq!(
            extra,
            [("100%", vec![""]), ("example.com/key", vec!["v w"]), ("scope", vec!["read", "write"])]
        );

        assert_eq!(proxy(&[]).named_user(&headers(&[("x-remote-group", "system:masters")])), None);
    }

    #[test]
    fn only_a_trusted_proxy_can_name_a_user() {
        let ours = Authority::generate();
        let other = Authority::generate();
        let bundle = |authority: &Authority| {
            Arc::new(CaBundle::new(vec![Certificate::parse(authority.der().into()).unwrap()]))
        };

        let leaf = ours.issue(Subject::default().common_name("front"));
        let certificate = ClientCertificate::read(&[leaf.der.into()]).unwrap();

        let headers = headers(&[("x-remote-user", "zed")]);
        let now = Duration::from_secs(1_767_225_600);
        let user = |proxy: &FrontProxy, certificate: &ClientCertificate, authorities| {
            let user = proxy.user(certificate, authorities, now, &headers);
            user.map(|user| user.map(|user| user.name)).map_err(|error| error.to_string())
        };
        let trusted = bundle(&ours);
        let untrusted = bundle(&other);
        let nobody = ClientCertificate::default();

        let zed = Ok(Some("zed".to_owned()));
        assert_eq!(user(&proxy(&[]), &certificate, Some(&trusted)), zed);
        assert_eq!(user(&proxy(&["a", "front"]), &certificate, Some(&trusted)), zed);
        assert_eq!(
            user(&proxy(&["a"]), &certificate, Some(&trusted)),
            Err("x509: subject with cn=front is not in the allowed list".to_owned())
        );
        assert!(user(&proxy(&[]), &certificate, Some(&untrusted)).is_err());
        assert_eq!(user(&proxy(&[]), &certificate, None), Ok(None));
        assert_eq!(user(&proxy(&[]), &nobody, Some(&trusted)), Ok(None));
    }

    #[test]
    fn standard_and_configured_headers_have_an_identity() {
        let proxy = FrontProxy::new(&FrontProxyConfig {
            username_headers: vec!["X-SSO-User".to_owned()],
            extra_prefixes: vec!["X-SSO-Extra-".to_owned()],
            ..FrontProxyConfig::default()
        });

        for (name, has_identity) in [
            ("x-sso-user", true),
            ("x-sso-extra-scope", true),
            ("x-remote-user", true),
            ("x-remote-extra-scope", true),
            ("x-remote-addr", false),
            ("x-sso-users", false),
        ] {
            assert_eq!(proxy.has_identity(&HeaderName::from_static(name)), has_identity, "{name}");
        }
    }
}
