//! A database file of etcd, as `snapshot status` and `snapshot export` read it.
#![no_main]

#[path = "../backup.rs"]
mod backup;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|bytes: &[u8]| {
    backup::check(bytes);
});
