//! A database file of etcd, as `snapshot status` and `snapshot export` read it.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_fuzz::backup;

fuzz_target!(|bytes: &[u8]| {
    backup::check(bytes);
});
