//! The storage of a server whose test does not choose one. In the long suite `shapes`, it is that of a production cluster,
//! with TLS and encryption at rest. So each test also shows that its feature works there.

use crate::binary::pintle;
use crate::directory::Directory;
use crate::etcd::Etcd;
use pintle_launcher::cluster::{self, Program, Server, StorageTls};
use pintle_launcher::pki::{Authority, Subject};
use pintle_storage::etcd::{self, Options, TlsFiles};
use pintle_storage::{Op, Storage, Txn};
use pintle_testkit::process::Process;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::{SyncSender, TryRecvError, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

const SHAPE: &str = "PINTLE_TEST_SHAPE";
const ENCRYPTION: &str = "\
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: ['*.*']
  providers: [{aesgcm: {keys: [{name: a, secret: YS1rZXktb2YtMTYtYnl0ZQ==}]}}]
";
/// Pause between two writes of the neighbour.
const WRITE_INTERVAL: Duration = Duration::from_millis(50);
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// Attempts of the first command, while the member starts.
const START_ATTEMPTS: usize = 600;

/// Running storage; stopped on drop.
#[derive(Debug)]
pub(crate) struct ShapedStorage {
    /// The flags for its API server.
    pub(crate) flags: Vec<String>,
    _running: Running,
    _files: Box<Directory>,
}

#[derive(Debug)]
enum Running {
    Etcd { _member: Box<Etcd> },
    Tenant { _neighbour: Neighbour, _member: Process },
}

impl ShapedStorage {
    /// `None` unless this run has a shape.
    pub(crate) fn start() -> Option<ShapedStorage> {
        let shape = std::env::var(SHAPE).ok()?;
        let files = Box::new(Directory::new());
        let authority = Authority::generate();
        files.write("ca.crt", &authority.pem());
        for name in ["server", "root", "registry", "neighbour"] {
            authority.issue(Subject::hosts(&["127.0.0.1"]).common_name(name)).write(files.path(), name);
        }

        let (url, running) = match shape.as_str() {
            "tenant" => start_shared_member(files.path()),
            "etcd" => {
                let member = Box::new(Etcd::start_with_tls(files.path()));
                (member.url(), Running::Etcd { _member: member })
            }
            other => panic!("{SHAPE} is tenant or etcd, and not {other}"),
        };

        let path = files.path().display();
        let flags = vec![
            format!("--etcd-servers={url}"),
            format!("--etcd-cafile={path}/ca.crt"),
            format!("--etcd-certfile={path}/registry.crt"),
            format!("--etcd-keyfile={path}/registry.key"),
            files.write_flag("--encryption-provider-config", "encryption.yaml", ENCRYPTION),
        ];
        Some(ShapedStorage { flags, _running: running, _files: files })
    }
}

/// The tenant is called `registry`, because some messages of the API have the default prefix.
fn start_shared_member(files: &Path) -> (String, Running) {
    let [member, client] = ["server", "root"].map(|name| cluster::TlsFiles::named(name, files));
    let tls = StorageTls { member, peer: None, client };
    let storage = cluster::Storage::on_loopback(["shared".to_owned()], Some(tls)).unwrap();
    let member = &storage.members[0];
    let url = member.client_url.clone();

    let server = Server::member(&Program::Pintle(pintle().to_owned()), &storage, member, &files.join("data"));
    let mut command = server.command().unwrap();
    command.env(crate::member::ALLOW_OPEN_STORAGE, "true");
    let process = Process::spawn(command, files.join("log"));

    let ctl = |line: &str| {
        let mut command = Command::new(pintle());
        command.current_dir(files).args(["ctl", "--cacert=ca.crt", "--cert=root.crt", "--key=root.key"]);
        command.args(["--endpoints", &url, "--dial-timeout=60s", "--command-timeout=60s"]);
        command.args(line.split(' ')).output().unwrap()
    };
    for _ in (0..START_ATTEMPTS).take_while(|_| !ctl("get key").status.success()) {
        std::thread::sleep(Duration::from_millis(100));
    }
    for line in [
        "user add root --no-password",
        "auth enable",
        "tenant add registry --limit=1GB --no-certificate --allow-open-peer-urls",
        "tenant add neighbour --limit=1GB --no-certificate --allow-open-peer-urls",
    ] {
        let output = ctl(line);
        assert!(output.status.success(), "{line}: {output:?}");
    }

    let neighbour = Neighbour::start(&url, files);
    (url, Running::Tenant { _neighbour: neighbour, _member: process })
}

/// Another tenant, which writes until this is dropped. So the revisions of the server under test have gaps.
#[derive(Debug)]
struct Neighbour(Option<(SyncSender<()>, JoinHandle<()>)>);

impl Neighbour {
    fn start(url: &str, files: &Path) -> Neighbour {
        let [ca, certificate, key] =
            ["ca.crt", "neighbour.crt", "neighbour.key"].map(|name| Some(files.join(name).into()));
        let options = Options {
            tls: TlsFiles { ca, certificate, key },
            connect_timeout: CALL_TIMEOUT,
            call_timeout: CALL_TIMEOUT,
            probe_key: "/neighbour/".into(),
            ..Options::new([url])
        };

        let (running, stopped) = sync_channel(0);
        let write = async move {
            let storage = etcd::Etcd::new(options).unwrap();
            while stopped.try_recv() == Err(TryRecvError::Empty) {
                storage
                    .txn(Txn::new().then(Op::put("/neighbour/configmaps/default/a", vec![1; 2000])))
                    .await
                    .unwrap();
                tokio::time::sleep(WRITE_INTERVAL).await;
            }
        };
        let thread = std::thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(write);
        });
        Neighbour(Some((running, thread)))
    }
}

impl Drop for Neighbour {
    fn drop(&mut self) {
        let Some((running, thread)) = self.0.take() else { return };
        drop(running);
        assert!(thread.join().is_ok() || std::thread::panicking(), "a write of the neighbour has failed");
    }
}
