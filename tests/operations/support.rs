//! What the tests of several modules need: running servers, their data, and other programs.

use bytes::Bytes;
use pintle_storage::{KeyRange, KeyValue, Op, RangeRequest, Storage, Txn};
use pintle_testkit::process::Process;
use pintle_tests::member::{Plan, ctl};
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Connection, Directory, Protocol, Reply, request};
use std::ffi::{OsStr, OsString};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, ToSocketAddrs};
use tokio::process::Command;

pub(crate) const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// Starts all members, each in a directory with its name, and waits until they are healthy.
pub(crate) async fn start_members(plan: &Plan, directory: &Directory) -> Vec<Process> {
    let start = |index: usize| plan.start(index, &directory.path().join(Plan::name(index)));
    let members = (0..plan.peers.len()).map(start).collect();
    plan.healthy().await;
    members
}

/// Restores a backup into `data`, for the member of `plan` at `index`.
pub(crate) async fn restore_member(backup: &Path, plan: &Plan, index: usize, data: &Path) {
    let restore = ["snapshot", "restore", backup.to_str().unwrap(), "--data-dir", data.to_str().unwrap()];
    let member = ["--name", &Plan::name(index), "--initial-advertise-peer-urls", &plan.peers[index]];
    let cluster = ["--initial-cluster", &plan.initial_cluster(), "--initial-cluster-token", plan.token()];

    let output = ctl(&[&restore[..], &member, &cluster].concat()).await.assert_success();
    assert!(output.contains("pintle storage --name"), "the output names the start command");
}

/// Restores a backup for each member of `plan`, and starts all members.
pub(crate) async fn restore_members(backup: &Path, plan: &Plan, directory: &Directory) -> Vec<Process> {
    let mut members = Vec::new();
    for index in 0..plan.peers.len() {
        let data = directory.path().join(format!("restored-{index}"));
        restore_member(backup, plan, index, &data).await;
        members.push(plan.start(index, &data));
    }

    plan.healthy().await;
    members
}

/// Transaction that puts one key.
pub(crate) fn put(key: impl Into<Bytes>, value: impl Into<Bytes>) -> Txn {
    Txn::new().then(Op::put(key, value))
}

/// All keys with their values and revisions.
pub(crate) async fn all_keys(storage: &dyn Storage) -> Vec<KeyValue> {
    storage.range(RangeRequest::new(KeyRange::all())).await.unwrap().kvs
}

/// Sends a GET to the `http://` URL of a member.
pub(crate) async fn get(url: &str, path: &str) -> Reply {
    Connection::plain(url, Protocol::H1).await.unwrap().get(path, &[]).await
}

/// Status code that a probe gets from a server whose certificate is signed by `trusted`.
pub(crate) async fn probe_https(address: SocketAddr, trusted: &Path, path: &str) -> io::Result<u16> {
    let mut connection = Connection::to(address, trusted, Protocol::H1).await?;
    let reply = connection.send(request("GET", path, &[], "")).await.map_err(io::Error::other)?;
    Ok(reply.status)
}

/// Status code that a probe gets from a server without TLS.
pub(crate) async fn probe_http(address: impl ToSocketAddrs, path: &str) -> io::Result<u16> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;

    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    let status = response.split(' ').nth(1).and_then(|status| status.parse().ok());
    status.ok_or_else(|| io::Error::other(response))
}

/// Runs a program with these arguments to its end.
pub(crate) async fn run(program: impl AsRef<OsStr>, words: &[&str]) -> ProgramOutput {
    let mut command = Command::new(program);
    // Packages would take the time of the last commit, which sources without their history lack.
    command.args(words).env("SOURCE_DATE_EPOCH", "1800000000");
    // An unoptimized build needs minutes to compress the server on a busy machine.
    program::run(command, "", Duration::from_secs(600)).await
}

/// Asserts success, and parses standard output.
#[track_caller]
pub(crate) fn json_output(ended: ProgramOutput) -> serde_json::Value {
    serde_json::from_str(&ended.assert_success()).unwrap()
}

/// Path of a file in `deploy/`.
pub(crate) fn deploy(name: &str) -> PathBuf {
    pintle_skip::repository().join("deploy").join(name)
}

/// The program that an environment variable names, or else `default`.
pub(crate) fn program_in(variable: &str, default: &str) -> OsString {
    std::env::var_os(variable).filter(|program| !program.is_empty()).unwrap_or_else(|| default.into())
}

/// The real etcdctl: `$ETCDCTL`, or the one in `$PATH`.
pub(crate) fn etcdctl_command() -> Command {
    let mut command = Command::new(program_in("ETCDCTL", "etcdctl"));
    command.env("ETCDCTL_API", "3");
    command
}

/// Whether etcdctl is installed; prints `SKIPPED` when it is not.
pub(crate) async fn has_etcdctl() -> bool {
    let is_installed =
        etcdctl_command().arg("version").output().await.is_ok_and(|output| output.status.success());
    if !is_installed {
        pintle_tests::skip("install etcdctl (Debian: etcd-client), or set ETCDCTL");
    }
    is_installed
}
