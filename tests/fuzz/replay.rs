//! Runs each fuzz target on its seeds, without libFuzzer.
#![allow(unused_attributes, reason = "each target is also the root of a program")]

// The targets import `fuzz_target` from this crate.
extern crate self as libfuzzer_sys;

mod targets {
    mod apply;
    mod bodies;
    mod cel;
    mod certificates;
    mod etcd_files;
    mod fields_v1;
    mod front_proxy;
    mod hpack;
    mod impersonation;
    mod kinds;
    mod patches;
    mod paths;
    mod pem;
    mod protobuf;
    mod regexps;
    mod requests;
    mod scalars;
    mod schemas;
    mod segments;
    mod selectors;
    mod snapshots;
    mod spdy;
    mod tokens;
}

use std::path::Path;

/// Defines a test in place of a fuzzer.
macro_rules! fuzz_target {
    (|$bytes:ident: &[u8]| $body:block) => {
        #[test]
        fn seeds_pass() {
            crate::replay(module_path!(), |$bytes| $body);
        }
    };
}
use fuzz_target;

/// Calls the target in `module` with two inputs that all targets get, and with the files of `seeds/<target>`.
fn replay(module: &str, target: fn(&[u8])) {
    target(b"");
    target(&Vec::from_iter(0..=u8::MAX));

    let name = module.rsplit("::").next().unwrap();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("seeds").join(name);
    if !directory.exists() {
        return;
    }
    for file in directory.read_dir().unwrap() {
        let path = file.unwrap().path();
        println!("seed {}", path.display());
        target(&std::fs::read(path).unwrap());
    }
}
