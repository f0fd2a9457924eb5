//! The text of a field with a format is rejected or parsed. A value that can be printed reads the same afterwards.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_meta::time::{Duration, MicroTime, Time};
use pintle_meta::url::Url;
use pintle_meta::{Quantity, base64, netip, strfmt};
use pintle_schema::JsonPath;

fuzz_target!(|bytes: &[u8]| {
    let Ok(text) = str::from_utf8(bytes) else { return };

    if let Ok(duration) = Duration::parse(text) {
        assert_eq!(Duration::parse(&duration.to_string()).ok(), Some(duration));
    }
    if let Ok(decoded) = base64::decode(bytes) {
        assert_eq!(base64::decode(base64::encode(&decoded).as_bytes()).ok(), Some(decoded));
    }
    if let Ok(quantity) = Quantity::parse(text) {
        let mut sum = quantity.clone();
        sum.add(&quantity);
        assert_eq!(sum.sign(), quantity.sign(), "{sum}");
        assert!(!sum.to_string().is_empty());
    }

    // Most inputs are rejected; none may panic.
    let _ = Time::parse(text).map(|time| time.to_string());
    let _ = MicroTime::parse(text).map(|time| time.to_string());
    let _ = Url::parse(text);
    let _ = Url::parse_request_uri(text);
    let _ = netip::parse_address(text);
    let _ = netip::parse_prefix(text);
    let _ = strfmt::parse_date_time(text);
    let _ = strfmt::parse_duration(text);
    let _ = JsonPath::parse(text);
});
