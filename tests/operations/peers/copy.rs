//! `pintle dev --from` with the snapshot and the archive of a real kube-apiserver on a real etcd. The right answer is what
//! that server has listed.

use super::{Api, DEPLOYMENT, config_map, exists};
use crate::archive::Archive;
use crate::support::{CONFIG_MAPS, etcdctl_command, has_etcdctl, program_in, run};
use flate2::{Compression, write::GzEncoder};
use pintle_meta::value::to_json;
use pintle_meta::{Object, Value};
use pintle_tests::Implementation::Stock;
use pintle_tests::{
    Connection, ControlPlane, Directory, Etcd, Identity, Protocol, Server, TOKEN, is_long_run, pintle,
    program,
};
use rand::{Rng, SeedableRng, rngs::StdRng};
use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

const WIDGETS: &str = "/apis/example.com/v1/widgets";
const LIMIT_RANGES: &str = "/api/v1/namespaces/default/limitranges";
pub(super) const ENCRYPTION: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources: [{resources: [secrets], \
    providers: [{aescbc: {keys: [{name: first, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]";
/// The original writes these at any time, so a list of them is not that of the copied moment.
const RESTLESS: [&str; 2] = ["apiserver-", "v1.metrics.example.com"];

/// The items of all lists, by their paths.
type Lists = BTreeMap<String, Vec<Value>>;

#[tokio::test]
async fn copy_equals_the_original_and_does_not_reach_it() {
    if !ControlPlane::is_installed() || !Etcd::is_installed() || !has_etcdctl().await {
        return;
    }
    let files = Directory::new();
    let keys = files.write_flag("--encryption-provider-config", "encryption.yaml", ENCRYPTION);
    let plane = ControlPlane::new().await;
    let etcd = plane.start_storage(Stock).await;
    let mut original = plane.start_apiserver(Stock, &[&keys]).await;

    let [endpoints, tls @ ..] = &plane.storage_client_flags();
    let archive = Archive::in_directory(&files);
    let endpoints = [endpoints.replace("--endpoints=", "")];
    let archiver =
        archive.start(&endpoints, &tls.each_ref().map(String::as_str), files.path().join("archiver.log"));
    archive.until(1).await;

    let stored_address = pintle_launcher::free_address().unwrap();
    install_release(&plane, &original, &files).await;
    create_objects(&mut original, stored_address.port()).await;
    let token = original.ok("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", "{}").await;
    let moments = change_at_random(&mut original, &archive).await;
    let last_lists = &moments.last().unwrap().1;
    let snapshot = save_snapshot(&plane, &files).await;

    // The archive must reach beyond the last moment, with a change that no copy may show.
    let later = original.ok("POST", CONFIG_MAPS, &config_map("later", "a")).await;
    archive.until(later.meta_text("resourceVersion").parse().unwrap()).await;
    drop((original, archiver, etcd));
    let listener = TcpListener::bind(stored_address).unwrap();
    listener.set_nonblocking(true).unwrap();

    for (time, lists) in &moments {
        let key_file = archive.key_file.to_str().unwrap();
        let flags = ["--from", &archive.url, "--archive-key-file", key_file, "--at", time, "--", &keys];
        let (copy, mut admin) = Server::start_with(Arc::new(Directory::new()), &flags).with_admin().await;
        assert_lists(&mut admin, lists).await;
        history_ends_at_the_copied_moment(&copy, &mut admin).await;
    }

    let (copy, mut admin) =
        Server::start_with(Arc::new(Directory::new()), &["--from", &snapshot]).with_admin().await;
    admin.get("/version", &[]).await.assert_contains(200, &plane.kube_apiserver_version().await);
    admin.get("/api/v1/secrets", &[]).await.assert_contains(500, "first");
    assert!(copy.line_with("secrets, such as").contains("can't be decrypted"));
    let description = admin.get("/debug/copy", &[]).await;
    for part in ["guard.example.com is skipped", "can't be converted", "is unavailable", "secrets need a key"]
    {
        description.assert_contains(200, part);
    }
    let bearer = format!("Bearer {}", token.text_at(&["status", "token"]));
    let mut anonymous = copy.connect(Identity::Anonymous, Protocol::H2).await;
    assert_eq!(anonymous.get("/api", &[("authorization", &bearer)]).await.status, 401);

    // Without `--from`, it is still a copy.
    let (copy, mut admin) = Server::start_with(copy.kill(), &["--", &keys]).with_admin().await;
    assert!(copy.line_with("stored objects").starts_with("All "));
    assert_lists(&mut admin, last_lists).await;
    stored_servers_are_refused(&mut admin).await;
    assert_eq!(listener.accept().unwrap_err().kind(), std::io::ErrorKind::WouldBlock);

    let allowed = format!("--allow-address={stored_address}");
    let (copy, mut admin) = Server::start_with(copy.kill(), &[&allowed]).with_admin().await;
    admin
        .post(LIMIT_RANGES, r#"{"metadata": {"name": "b"}}"#)
        .await
        .assert_contains(500, "failed calling webhook");
    assert!(listener.accept().is_ok());

    let used = copy.kill();
    let again = run(pintle(), &["dev", "--port=0", "--from", &snapshot, &used.flag("--data-dir", "")]).await;
    again.assert_failure("never replaces anything");
    bad_files_are_rejected(&files).await;
}

#[tokio::test]
async fn copy_names_the_values_that_can_not_be_read() {
    let files = Directory::new();
    let snapshot = snapshot_with(&files, &["/registry/podtemplates/default/bad", "/registry/others/a"]).await;

    let copy = Server::start_with(Arc::new(Directory::new()), &["--from", &snapshot]);
    assert!(copy.line_with("stored objects can't be read").starts_with("2 of "));
    assert!(copy.line_with("/registry/others/a").contains("no built-in resource"));
    assert!(copy.line_with("/registry/podtemplates/default/bad").contains("neither protobuf nor JSON"));
}

#[tokio::test]
async fn copy_shares_neither_a_directory_nor_tokens_with_the_original() {
    let files = Directory::new();
    let snapshot = snapshot_with(&files, &[]).await;
    let archive = files.path().display().to_string();
    let entries = || fs::read_dir(files.path()).unwrap().count();
    let entries_before = entries();

    for (source, directory, expected) in [
        (&snapshot, "", "never replaces anything"),
        (&archive, "", "never replaces anything"),
        (&archive, "new/copy", "is inside the source"),
        (&snapshot, "missing/..", "a directory that does not exist"),
    ] {
        let words = ["dev", "--port=0", "--from", source, &files.flag("--data-dir", directory)];
        run(pintle(), &words).await.assert_failure(expected);
        assert_eq!(entries(), entries_before);
    }

    let directory = files.flag("--data-dir", "copy");
    let words = ["dev", "--port=0", "--from", &snapshot, &directory, "--", "--enable-bootstrap-token-auth"];
    run(pintle(), &words).await.assert_failure("tokens of the original");
}

/// Saves the snapshot of a new server, in which these keys have a value that is no object. Returns its path.
async fn snapshot_with(files: &Directory, keys: &[&str]) -> String {
    let original = Server::start();
    let socket = original.kubeconfig().with_file_name("storage/etcd.sock");
    let endpoints = format!("--endpoints=unix://{}", socket.display());
    for key in keys {
        run(pintle(), &["ctl", &endpoints, "put", key, "garbage"]).await.assert_success();
    }

    let snapshot = files.path().join("snapshot.db").display().to_string();
    run(pintle(), &["ctl", &endpoints, "snapshot", "save", &snapshot]).await.assert_success();
    snapshot
}

async fn install_release(plane: &ControlPlane, original: &Api, files: &Directory) {
    fs::create_dir_all(files.path().join("chart/templates")).unwrap();
    files.write("chart/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}");
    files.write(
        "chart/templates/web.yaml",
        &DEPLOYMENT.replacen('{', r#"{"apiVersion": "apps/v1", "kind": "Deployment", "#, 1),
    );

    let mut helm = tokio::process::Command::new(program_in("HELM", "helm"));
    helm.args(["install", "web"]).arg(files.path().join("chart"));
    helm.env("HOME", files.path()).env("KUBECONFIG", "/dev/null");
    helm.env("HELM_KUBEAPISERVER", format!("https://{}", original.server.address));
    helm.env("HELM_KUBECAFILE", plane.path("pki/ca.crt")).env("HELM_KUBETLS_SERVER_NAME", "kubernetes");
    helm.env("HELM_KUBETOKEN", TOKEN.trim_start_matches("Bearer "));
    program::run(helm, "", Duration::from_secs(120)).await.assert_success();
}

async fn create_objects(original: &mut Api, port: u16) {
    let text = include_str!("copy.yaml").replace("PORT", &port.to_string());
    for object in pintle_schema::yaml::parse(text.as_bytes()).unwrap().value.items_at(&[]) {
        original.ok("POST", object.text_at(&["path"]), &String::from_utf8_lossy(&to_json(object))).await;
    }
    original.until(WIDGETS, exists).await;
    original.until("/apis/apiregistration.k8s.io/v1/apiservices/v1beta1.example.com", exists).await;
    original
        .ok(
            "POST",
            WIDGETS,
            r#"{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "a"}}"#,
        )
        .await;

    original.ok("POST", CONFIG_MAPS, &config_map("deleted", "a")).await;
    original.ok("DELETE", &format!("{CONFIG_MAPS}/deleted"), "").await;
}

/// Returns times, and the lists at those times.
async fn change_at_random(original: &mut Api, archive: &Archive) -> Vec<(String, Lists)> {
    let paths = list_paths(original).await;
    let mut random = StdRng::seed_from_u64(1);
    let mut moments = Vec::new();

    for _ in 0..if is_long_run() { 20 } else { 2 } {
        for _ in 0..random.random_range(1..20) {
            let collection = [CONFIG_MAPS, "/api/v1/namespaces/default/secrets"][random.random_range(0..2)];
            let name = random.random_range(0..5).to_string();
            let object = serde_json::json!({"metadata": {"name": name}, "data": {"a": random.random_range(1000..9999).to_string()}});
            if original.status("POST", collection, &object).await == 409 {
                let path = format!("{collection}/{name}");
                if random.random() {
                    original.ok("PUT", &path, &object).await
                } else {
                    original.ok("DELETE", &path, "").await
                };
            }
        }

        let mut lists = Lists::new();
        for path in &paths {
            lists.insert(path.clone(), comparable(&original.ok("GET", path, "").await));
        }
        // A change gets the time at which the archiver has seen it.
        let newest = original.ok("GET", CONFIG_MAPS, "").await;
        archive.until(newest.meta_text("resourceVersion").parse().unwrap()).await;
        moments.push((jiff::Timestamp::now().to_string(), lists));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    moments
}

/// The paths of all stored resources, in their preferred versions.
async fn list_paths(original: &mut Api) -> Vec<String> {
    let mut bases = vec!["/api/v1".to_owned()];
    for group in original.ok("GET", "/apis", "").await.items_at(&["groups"]) {
        bases.push(format!("/apis/{}", group.text_at(&["preferredVersion", "groupVersion"])));
    }

    let mut paths = Vec::new();
    for base in bases.iter().filter(|base| !base.contains("metrics.example.com")) {
        for resource in original.ok("GET", base, "").await.items_at(&["resources"]) {
            if resource.texts_at(&["verbs"]).any(|verb| verb == "watch") {
                paths.push(format!("{base}/{}", resource.text_at(&["name"])));
            }
        }
    }
    assert!(paths.len() > 50, "{paths:?}");
    paths
}

/// The items of a list, without those that a server writes for itself.
fn comparable(list: &Value) -> Vec<Value> {
    assert!(exists(list), "{list:?}");
    let is_own =
        |item: &Value| RESTLESS.iter().chain(&["pintle-dev:"]).any(|start| item.name().starts_with(start));
    list.items_at(&["items"]).iter().filter(|item| !is_own(item)).cloned().collect()
}

async fn assert_lists(admin: &mut Connection, expected: &Lists) {
    for (path, items) in expected {
        assert_eq!(comparable(&admin.get(path, &[]).await.json()), *items, "{path}");
    }
}

/// Saves `snapshot.db`, and returns the path of a gzipped copy.
pub(super) async fn save_snapshot(plane: &ControlPlane, files: &Directory) -> String {
    let plain = files.path().join("snapshot.db");
    let mut etcdctl = etcdctl_command();
    etcdctl.args(plane.storage_client_flags()).args(["snapshot", "save"]).arg(&plain);
    program::run(etcdctl, "", Duration::from_secs(120)).await.assert_success();

    let packed = files.path().join("snapshot.db.gz");
    let mut encoder = GzEncoder::new(fs::File::create(&packed).unwrap(), Compression::fast());
    encoder.write_all(&fs::read(plain).unwrap()).unwrap();
    encoder.finish().unwrap();
    packed.display().to_string()
}

async fn history_ends_at_the_copied_moment(copy: &Server, admin: &mut Connection) {
    let kubeconfig = format!("--kubeconfig={}", copy.kubeconfig().display());
    run(pintle(), &["undelete", "configmap/deleted", "--apply", &kubeconfig]).await.assert_success();
    assert_eq!(admin.get(&format!("{CONFIG_MAPS}/deleted"), &[]).await.status, 200);

    let changes = run(pintle(), &["history", "configmaps", &kubeconfig]).await.assert_success();
    assert!(changes.contains("deleted") && !changes.contains("/later"), "{changes}");
}

async fn stored_servers_are_refused(admin: &mut Connection) {
    let created = admin.post(LIMIT_RANGES, r#"{"metadata": {"name": "a"}}"#).await;
    assert!(created.status == 201 && created.header("warning").contains("was skipped"), "{created:?}");
    assert_eq!(admin.get("/apis/metrics.example.com/v1/things", &[]).await.status, 503);

    for path in [
        "/apis/example.com/v1beta1/widgets",
        "/api/v1/namespaces/default/pods/web/log",
        "/api/v1/nodes/worker/proxy/metrics",
        "/api/v1/componentstatuses/scheduler",
    ] {
        let reply = admin.get(path, &[]).await;
        assert!(reply.text().contains("without --allow-address"), "{path}: {}", reply.text());
    }
}

async fn bad_files_are_rejected(files: &Directory) {
    let plain = fs::read(files.path().join("snapshot.db")).unwrap();
    let packed = fs::read(files.path().join("snapshot.db.gz")).unwrap();
    for (content, expected) in [
        (&[][..], "is not a backup"),
        (ENCRYPTION.as_bytes(), "is not a backup"),
        (&plain[..plain.len() / 2], "is damaged"),
        (&packed[..packed.len() - 1], "cut or damaged"),
        (b"PK\x03\x04 and no more of a zip file", "cut or damaged"),
    ] {
        fs::write(files.path().join("bad"), content).unwrap();
        // All use one directory, because a failure must leave it free for the next attempt.
        let words = ["dev", "--port=0", &files.flag("--from", "bad"), &files.flag("--data-dir", "unused")];
        run(pintle(), &words).await.assert_failure(expected);
    }
}
