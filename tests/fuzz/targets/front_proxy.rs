//! Headers of an authenticating proxy: a user has a name, and the headers that are forwarded to kubelets and pods name
//! nobody. Each line of the input is a header.
#![no_main]

use http::{HeaderMap, HeaderName, HeaderValue};
use libfuzzer_sys::fuzz_target;
use pintle_auth::FrontProxy;
use pintle_config::FrontProxyConfig;

fuzz_target!(|bytes: &[u8]| {
    let texts = |texts: &[&str]| texts.iter().map(ToString::to_string).collect();
    let proxy = FrontProxy::new(&FrontProxyConfig {
        username_headers: texts(&["X-Remote-User", "X-User"]),
        uid_headers: texts(&["X-Remote-Uid"]),
        group_headers: texts(&["X-Remote-Group", "X-Group"]),
        extra_prefixes: texts(&["X-Remote-Extra-", "X-"]),
        ..FrontProxyConfig::default()
    });

    let headers = pintle_fuzz::headers::parse(bytes);
    if let Some(user) = proxy.named_user(&headers) {
        assert!(!user.name.is_empty() && user.groups.iter().all(|group| !group.is_empty()));
        assert!(user.extra.is_sorted_by(|previous, next| previous.0 < next.0));
        assert!(user.extra.iter().all(|(_, values)| !values.is_empty()));
    }

    let is_forwarded = |(name, _): &(&HeaderName, &HeaderValue)| !proxy.has_identity(name);
    let forwarded: HeaderMap =
        headers.iter().filter(is_forwarded).map(|(name, value)| (name.clone(), value.clone())).collect();
    assert!(proxy.named_user(&forwarded).is_none());
});
