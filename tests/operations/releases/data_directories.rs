//! The data directory that a killed `pintle dev` of an earlier release has left still opens, with all its objects.

use super::{extract, fixture, releases};
use flate2::read::GzDecoder;
use pintle_meta::value::parse;
use pintle_meta::{Object, ObjectMut, Value};
use pintle_tests::{Cluster, Directory, Identity, Protocol, Server};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

/// Resources whose status the server itself brings up to date.
const WITH_OWN_STATUS: [&str; 3] = ["/apiservices", "/customresourcedefinitions", "/flowschemas"];

/// `pintle apiserver` runs no controllers, which would change the objects.
#[tokio::test]
async fn all_objects_read_back_unchanged() {
    for release in releases() {
        let directory = unpack(&release);
        let storage = format!("--embedded-storage={}", directory.path().join("storage").display());
        let mut cluster = Cluster::start_with(&[&storage]).await;

        let mut compared = 0;
        let mut problems = Vec::new();
        for (path, old_list) in lists(&release).as_map().unwrap().iter() {
            let new_list = cluster.ok("GET", path, "").await;
            for old in old_list.items_at(&["items"]) {
                if let Some(problem) = difference(path, old, new_list.items_at(&["items"])) {
                    problems.push(format!("{path}: {} {problem}", old.name()));
                }
                compared += 1;
            }
        }

        assert!(problems.is_empty(), "{release}:\n{}", problems.join("\n"));
        assert!(compared > 250, "{release}: only {compared} objects");
    }
}

fn unpack(release: &str) -> Directory {
    let directory = Directory::new();
    extract(&fixture(release, "directory.tar.gz"), &directory);
    directory
}

/// Replaces each empty key and certificate of a release by the file of that name in `source`.
fn fill(path: &Path, source: &Path) {
    if !path.is_dir() {
        fs::copy(source, path).unwrap_or_else(|error| panic!("{}: {error}", source.display()));
        return;
    }

    for entry in fs::read_dir(path).unwrap() {
        let name = entry.unwrap().file_name();
        fill(&path.join(&name), &source.join(&name));
    }
}

/// The lists that a release returned, by their paths.
fn lists(release: &str) -> Value {
    let mut json = Vec::new();
    GzDecoder::new(File::open(fixture(release, "objects.json.gz")).unwrap()).read_to_end(&mut json).unwrap();
    parse(&json).unwrap()
}

/// What has become of an object in the list at `path`, unless it is the same.
fn difference(path: &str, old: &Value, items: &[Value]) -> Option<String> {
    let Some(new) = items.iter().find(|new| new.namespace() == old.namespace() && new.name() == old.name())
    else {
        return Some("is gone".to_owned());
    };

    let old = comparable(path, old);
    let new = comparable(path, new);
    let fields = old.as_map().unwrap().keys().chain(new.as_map().unwrap().keys());
    let changed: BTreeSet<_> = fields.filter(|field| old.get(field) != new.get(field)).collect();
    if changed.is_empty() { None } else { Some(format!("differs in {changed:?}")) }
}

fn comparable(path: &str, object: &Value) -> Value {
    let mut object = object.clone();
    if WITH_OWN_STATUS.iter().any(|resource| path.ends_with(resource)) {
        object.take_at(&["status"]);
        object.remove_meta("resourceVersion");
        object.remove_meta("managedFields");
    }
    object
}

mod long {
    use super::*;

    #[tokio::test]
    async fn dev_serves_the_directory() {
        let source_of_keys = Server::in_memory();
        let authority = fs::read(source_of_keys.pki("ca.crt")).unwrap();

        for release in releases() {
            let directory = unpack(&release);
            fill(&directory.path().join("pki"), &source_of_keys.pki(""));
            let server = Server::start_with(Arc::new(directory), &[]);

            assert_eq!(fs::read(server.pki("ca.crt")).unwrap(), authority, "{release}: the CA is replaced");
            let mut connection = server.connect(Identity::Admin, Protocol::H2).await;
            for path in ["/api/v1/namespaces/default", "/apis/storage.k8s.io/v1/storageclasses/sc2"] {
                let reply = connection.get(path, &[]).await;
                assert_eq!(reply.status, 200, "{release}: {}", reply.text());
            }
        }
    }
}
