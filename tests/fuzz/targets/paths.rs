//! The path and query of a request, as authorization reads them. The first byte selects the method.
#![no_main]

use http::Method;
use libfuzzer_sys::fuzz_target;
use pintle_context::{Query, RequestInfo};

fuzz_target!(|bytes: &[u8]| {
    let Some((method, target)) = bytes.split_first() else { return };
    let Ok(target) = str::from_utf8(target) else { return };
    let methods = [Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE];
    let method = &methods[usize::from(*method) % methods.len()];
    let (path, query) = target.split_once('?').unwrap_or((target, ""));

    let Ok(info) = RequestInfo::of(method, path, &Query::parse(query)) else { return };

    // Only the prefixes `watch` and `proxy` replace the verb of the method.
    assert!(method == Method::GET || !info.is_read() || info.path.contains("/watch/"), "{info:?}");
    // These become parts of a storage key.
    for part in [&info.group, &info.namespace, &info.resource, &info.name] {
        assert!(!part.contains('/'), "{info:?}");
    }
});
