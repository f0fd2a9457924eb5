//! Files in `target/cluster`: downloads, the program under test with its image, and logs.

use crate::Fallible;
use crate::host::GATEWAY;
use crate::progress::step;
use pintle_skip::repository;
use pintle_tests::program;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

#[derive(clap::Args)]
pub(crate) struct Programs {
    /// Pintle program for the image; by default a debug build of this work tree
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Version of kubeadm, the kubelet and the other components, from conda-forge
    #[arg(long, value_name = "VERSION", default_value = "1.34")]
    kubernetes: String,
}

/// Directories from which hosts are built.
pub(crate) struct Files {
    /// Root file system.
    pub(crate) debian: PathBuf,
    /// Programs from conda-forge.
    pub(crate) kubernetes: PathBuf,
    /// The program `pintle`, and its `image/`.
    pub(crate) pintle: PathBuf,
    _lock: File,
}

impl Files {
    /// Downloads what is missing, and builds the image.
    pub(crate) async fn prepare(programs: &Programs) -> Fallible<Files> {
        let lock = lock()?;

        step("Building Pintle's image");
        pintle_tests::build_programs(&["pintle", "pintle-chaos", "pintle-xtask"]);
        let binary = match &programs.binary {
            Some(binary) => binary,
            None => pintle_tests::pintle(),
        };
        let pintle = directory().join("pintle");
        build_image(binary, "pintle", &pintle).await?;

        step("Downloading missing packages of Debian and conda-forge");
        let debian = download_debian().await?;
        let kubernetes = download_kubernetes(&programs.kubernetes).await?;

        Ok(Files { debian, kubernetes, pintle, _lock: lock })
    }
}

pub(crate) fn script(name: &str) -> PathBuf {
    repository().join("tests/cluster/scripts").join(name)
}

/// Directory of a host, which exists while the host runs.
pub(crate) fn host(name: &str) -> PathBuf {
    directory().join("hosts").join(name)
}

/// Directory that all running hosts have as `/shared`.
pub(crate) fn shared() -> PathBuf {
    host(GATEWAY).join("shared")
}

/// Directory with `/var/log` of each host of the last cluster.
pub(crate) fn logs() -> PathBuf {
    directory().join("logs")
}

fn directory() -> PathBuf {
    pintle_tests::target().join("cluster")
}

fn lock() -> Fallible<File> {
    fs::create_dir_all(directory())?;
    let file = File::create(directory().join("lock"))?;

    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            let help = "stop it, or use its cluster with `cargo cluster exec`";
            Err(format!("another `cargo cluster` is running\nhelp: {help}").into())
        }
        Err(TryLockError::Error(error)) => Err(error.into()),
    }
}

/// Writes the program `pintle` and its `image/` into a directory.
pub(crate) async fn build_image(binary: &Path, name: &str, output: &Path) -> Fallible<()> {
    fs::create_dir_all(output)?;

    // The copy has no pintle-chaos and pintle-load beside it, which would only make the image larger.
    let copy = output.join("pintle");
    fs::copy(binary, &copy).map_err(|error| format!("can't copy {}: {error}", binary.display()))?;
    run(Command::new(&copy).arg("version"), "--binary must be Pintle's program").await?;

    let mut xtask = Command::new(pintle_tests::xtask());
    xtask.args(["image", "--binary"]).arg(&copy).args(["--image-name", name, "--output"]).arg(output);
    run(&mut xtask, "see docs/install/packages.md").await
}

/// Writes the chart of a commit into a directory, as `helm/pintle`.
pub(crate) async fn export_chart(commit: &str, output: &Path) -> Fallible<()> {
    let archive = output.join("chart.tar");

    // The chart has links to files in deploy/.
    let mut git = Command::new("git");
    git.current_dir(repository());
    git.args(["archive", "--output"]).arg(&archive).args([commit, "helm", "deploy"]);
    run(&mut git, "a shallow clone needs `git fetch --unshallow`").await?;

    let mut tar = Command::new("tar");
    run(tar.current_dir(output).args(["--extract", "--file"]).arg(&archive), "install tar").await
}

async fn download_debian() -> Fallible<PathBuf> {
    let output = directory().join("debian");

    let mut download = Command::new(script("download-debian.sh"));
    run(download.arg(&output), "this needs Debian, on which `apt-get update` works").await?;
    Ok(output.join("root"))
}

async fn download_kubernetes(version: &str) -> Fallible<PathBuf> {
    let prefix = directory().join(format!("kubernetes-{version}"));
    let packages =
        format!("kubernetes-server={version} kubernetes-client={version} kubernetes-helm=4 coredns");
    let record = prefix.join("installed");
    if fs::read_to_string(&record).is_ok_and(|installed| installed == packages) {
        return Ok(prefix.join("bin"));
    }

    if !program::exists("micromamba") {
        return Err("Kubernetes comes from conda-forge\nhelp: install micromamba, and add it to PATH".into());
    }
    if prefix.exists() {
        fs::remove_dir_all(&prefix)?;
    }

    let mut micromamba = Command::new("micromamba");
    micromamba.args(["create", "--quiet", "--yes", "--channel", "conda-forge", "--prefix"]).arg(&prefix);
    micromamba.args(packages.split(' '));
    run(&mut micromamba, "`micromamba search kubernetes-server` lists the versions for --kubernetes").await?;

    fs::write(record, packages)?;
    Ok(prefix.join("bin"))
}

/// Runs a program of the machine. Only the error shows its output.
async fn run(command: &mut Command, help: &str) -> Fallible<()> {
    let reason = match command.stdin(Stdio::null()).kill_on_drop(true).output().await {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => format!("{}\n{}", output.status, String::from_utf8_lossy(&output.stderr)),
        Err(error) => error.to_string(),
    };
    Err(format!("{:?} failed: {}\nhelp: {help}", command.as_std(), reason.trim_end()).into())
}

/// Copies a program of this machine to `/shared` of the running hosts.
pub(crate) fn share(program: &Path) {
    let copy = directory().join("hosts/gateway/shared").join(program.file_name().unwrap());
    fs::copy(program, copy).unwrap_or_else(|error| panic!("can't copy {}: {error}", program.display()));
}
