//! Licences in the packages, and their bill of materials.

use super::{build_packages, can_package, small_tools};
use crate::support::run;
use pintle_meta::value::parse;
use pintle_tests::{Directory, xtask};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const UNPACK: &str = r#"cd "$0" && mkdir archive layout image
    tar --extract --file pintle-*.tar.gz --directory archive --strip-components 1
    dpkg-deb --extract pintle_*.deb debian
    tar --extract --file pintle-*-image-*.tar --directory layout
    tar --extract --file "$(ls -S layout/blobs/sha256/* | head -n 1)" --directory image
    cp pintle-*.cdx.json bill.json"#;

#[tokio::test]
async fn packages_have_the_licences_of_all_that_their_bill_lists() {
    if !can_package().await {
        return;
    }

    let directory = Directory::new();
    build_packages("package", "/bin/true", &directory).await;
    run("sh", &["-ec", UNPACK, directory.path().to_str().unwrap()]).await.assert_success();

    let top = directory.path();
    for name in ["LICENSE", "NOTICE", "THIRD-PARTY-CRATES.txt", "THIRD-PARTY-RUST.html"] {
        let of_archive = read(&top.join("archive").join(name));
        assert!(of_archive.contains("Apache License"), "{name}");

        for package in ["debian", "image"] {
            let path = top.join(package).join("usr/share/doc/pintle").join(name);
            assert!(read(&path) == of_archive, "{path:?} differs");
        }
    }

    let crates = read(&top.join("archive/THIRD-PARTY-CRATES.txt"));
    // Those of C code within crates.
    for file in [": aws-lc/LICENSE\n", ": aws-lc/third_party/fiat/LICENSE\n"] {
        assert!(crates.contains(file), "no {file}");
    }
    assert!(read(&top.join("image/usr/share/common-licenses/LGPL-2.1")).contains("LESSER GENERAL PUBLIC"));

    let bill = parse(read(&top.join("bill.json")).as_bytes()).unwrap();
    let mut names = BTreeSet::new();
    for component in bill.items_at(&["components"]) {
        let name = component.text_at(&["name"]);
        let url = component.text_at(&["purl"]);
        names.insert(name);

        if url.starts_with("pkg:cargo/") {
            // Once in the list, and above at least one text.
            let start = format!("\n{name} {}: ", component.text_at(&["version"]));
            assert!(crates.matches(&start).count() >= 2, "no licence of {url}");
        } else if url.starts_with("pkg:deb/") {
            let copyright = top.join(format!("image/usr/share/doc/{name}/copyright"));
            assert!(copyright.is_file(), "no licence of {url}");
        }
    }

    for name in ["ca-certificates", "k8s-openapi", "libc6", "openraft", "rust-std", "tikv-jemalloc-sys"] {
        assert!(names.contains(name), "the bill lacks {name}");
    }
    assert!(!names.contains("proptest"), "the bill has a crate that only tests use");
}

#[tokio::test]
async fn without_dpkg_packages_are_built_with_a_warning() {
    if !can_package().await {
        return;
    }

    let directory = Directory::new();
    let output = directory.path().to_str().unwrap();
    let tools = small_tools(&directory);

    let script = r#"ln -s /bin/false "$1/dpkg-query"
        PATH="$1:$PATH" "$0" package --binary /bin/true "$2" --output "$1" 2>&1
        cat "$1"/pintle-*.cdx.json"#;
    let printed =
        run("sh", &["-ec", script, xtask().to_str().unwrap(), output, &tools]).await.assert_success();

    assert!(printed.contains("warning: the packages will lack licences"), "{printed}");
    assert!(printed.contains(r#""aggregate": "incomplete""#), "{printed}");
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"))
}
