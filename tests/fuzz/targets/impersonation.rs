//! Headers that name a user to impersonate: a user has a name, and headers without a name are rejected. Each line of
//! the input is a header.
#![no_main]

use http::HeaderValue;
use libfuzzer_sys::fuzz_target;
use pintle_auth::wanted_user;

fuzz_target!(|bytes: &[u8]| {
    let headers = pintle_fuzz::headers::parse(bytes);
    let names_nobody = headers.get("impersonate-user").is_none_or(HeaderValue::is_empty);
    match wanted_user(&headers) {
        Ok(Some(user)) => assert!(!user.name.is_empty() && !names_nobody),
        Ok(None) => assert!(names_nobody),
        Err(status) => assert!(status.code == 400 && names_nobody),
    }
});
