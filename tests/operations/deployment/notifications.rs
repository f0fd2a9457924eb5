//! Notifications that systemd expects, and the exit status that ends its restarts.

use super::read;
use pintle_launcher::free_ports;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, pintle};
use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::time::Duration;

/// Exit status for errors that no restart can fix.
const CONFIGURATION_ERROR: i32 = 78;
/// Time limit for a message.
const MESSAGE_MAX: Duration = Duration::from_secs(60);

/// Socket of the service manager.
struct Manager {
    directory: Directory,
    socket: UnixDatagram,
}

impl Manager {
    fn new() -> Manager {
        let directory = Directory::new();
        let socket = UnixDatagram::bind(directory.path().join("notify")).unwrap();
        socket.set_read_timeout(Some(MESSAGE_MAX)).unwrap();
        Manager { directory, socket }
    }

    /// The program, started as a service with these arguments.
    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(pintle());
        command.args(words).env("NOTIFY_SOCKET", self.directory.path().join("notify"));
        command
    }

    fn message(&self) -> String {
        let mut message = [0; 256];
        let length = self.socket.recv(&mut message).unwrap();
        String::from_utf8(message[..length].to_vec()).unwrap()
    }

    async fn run(&self, words: &[&str]) -> ProgramOutput {
        program::run(self.command(words).into(), "", MESSAGE_MAX).await
    }
}

/// The first of three members is ready although it has no quorum: a script that starts one machine after the
/// other would otherwise never reach the second one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_member_of_a_cluster_is_ready_before_the_others_start() {
    let manager = Manager::new();
    let ports = free_ports(4).unwrap();
    let url = |index: usize| format!("http://127.0.0.1:{}", ports[index]);
    let command = manager.command(&[
        "storage",
        "--name=a",
        &format!("--data-dir={}", manager.directory.path().join("data").display()),
        &format!("--initial-cluster=a={},b={},c={}", url(0), url(1), url(2)),
        &format!("--initial-advertise-peer-urls={}", url(0)),
        &format!("--listen-peer-urls={}", url(0)),
        &format!("--listen-client-urls={}", url(3)),
        &format!("--advertise-client-urls={}", url(3)),
    ]);

    let member = Process::spawn(command, manager.directory.path().join("log"));
    assert_eq!(manager.message(), "READY=1\n");

    member.stop().await;
    assert_eq!(manager.message(), "STOPPING=1\n");
}

/// The API server is ready when its port is open: its storage may run on machines that start later.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn api_server_is_ready_without_its_storage() {
    let manager = Manager::new();
    let unused = free_ports(1).unwrap()[0];
    let command = manager.command(&[
        "apiserver",
        &format!("--etcd-servers=http://127.0.0.1:{unused}"),
        &format!("--cert-dir={}", manager.directory.path().display()),
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--secure-port=0",
        "--authorization-mode=RBAC",
    ]);

    let server = Process::spawn(command, manager.directory.path().join("log"));
    assert_eq!(manager.message(), "READY=1\n");

    server.stop().await;
    assert_eq!(manager.message(), "STOPPING=1\n");
}

#[tokio::test]
async fn errors_that_no_restart_can_fix_have_their_own_exit_status() {
    let manager = Manager::new();
    let data = manager.directory.path().join("etcd");
    std::fs::create_dir_all(data.join("member/wal")).unwrap();
    let data = format!("--data-dir={}", data.display());
    let cluster = "--initial-cluster=b=http://localhost:2380";
    let permanent: [&[&str]; 5] = [
        &["apiserver", "--no-such-flag"],
        &["apiserver", "--secure-port=6443"],
        &["storage", "--heartbeat-interval=soon"],
        &["storage", "--name=a", cluster],
        &["storage", &data],
    ];

    for words in permanent {
        let ended = manager.run(words).await;
        assert_eq!(ended.code, Some(CONFIGURATION_ERROR), "{words:?}: {ended:#?}");

        let ended = program::run(without_systemd(words).into(), "", MESSAGE_MAX).await;
        assert_eq!(ended.code, Some(1), "without systemd, {words:?}: {ended:#?}");
    }

    // Another process can release the port.
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", taken.local_addr().unwrap());
    let data = format!("--data-dir={}", manager.directory.path().join("new").display());
    let ended = manager.run(&["storage", &data, "--listen-client-urls", &url]).await;
    assert_eq!(ended.code, Some(1), "{ended:#?}");

    for unit in ["pintle-storage.service", "pintle-apiserver.service"] {
        let setting = format!("\nRestartPreventExitStatus={CONFIGURATION_ERROR}\n");
        assert!(read(&format!("systemd/{unit}")).contains(&setting), "{unit}");
    }
}

/// systemd would otherwise start a removed member again every 5 seconds.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_member_ends_with_that_exit_status() {
    let manager = Manager::new();
    let plan = Plan::new(2, "removed");
    let data = [0, 1].map(|index| manager.directory.path().join(index.to_string()));
    let _first = plan.start(0, &data[0]);
    let second = plan.start(1, &data[1]);
    plan.healthy().await;

    plan.remove(1).await;
    drop(second);

    let peer = &plan.peers[1];
    let client = &plan.clients[1];
    let words =
        ["storage", "--name=member-1", "--disk-reserve-bytes=0", "--data-dir", data[1].to_str().unwrap()];
    let urls =
        ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", client];
    let cluster = ["--initial-cluster", &plan.initial_cluster(), "--initial-cluster-token", plan.token()];
    let ended = manager.run(&[&words[..], &urls, &cluster].concat()).await;

    assert_eq!(ended.code, Some(CONFIGURATION_ERROR), "{ended:#?}");
    assert!(ended.stderr.contains("was removed from the cluster"), "{ended:#?}");
}

fn without_systemd(words: &[&str]) -> Command {
    let mut command = Command::new(pintle());
    command.args(words).env_remove("NOTIFY_SOCKET");
    command
}
