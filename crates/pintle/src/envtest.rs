//! `pintle envtest`: creates the directory from which controller-runtime's envtest starts its programs.
//!
//! The servers in it are scripts and not links, so that the directory `1.34.0-linux-amd64` serves Kubernetes 1.34.
//!
//! Upstream: sigs.k8s.io/controller-runtime/pkg/envtest.downloadBinaryAssets

use clap::Args;
use pintle_command::errln;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal;
use pintle_meta::KubernetesVersion;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

pub(crate) const EXAMPLES: &str = "\
Examples:
  Run the tests of an operator on Pintle:
    KUBEBUILDER_ASSETS=$(pintle envtest bin/envtest) go test ./...

  For a suite with DownloadBinaryAssetsVersion 1.35.0 and this directory:
    pintle envtest bin/envtest --kubernetes-version 1.35.0

With PINTLE_CONTROLLERS=true, the server of the tests also deletes namespaces and collects garbage.
With PINTLE_FAULTS=mixed, it injects the API faults of a real cluster.";

/// The programs that envtest starts, and the commands that replace them.
const SERVERS: [(&str, &str); 2] = [("kube-apiserver", "apiserver"), ("etcd", "storage")];

/// First lines of each script. Only a file that begins with them is ever replaced.
const SCRIPT_HEADER: &str = "#!/bin/sh\n# Written by `pintle envtest`.\n";

const WRITE_HELP: &str = "choose a directory that you may write to";

/// Arguments of `pintle envtest`.
#[derive(Debug, Args)]
pub(crate) struct EnvtestArgs {
    /// Directory in which VERSION-OS-ARCH is created, as in envtest's BinaryAssetsDirectory
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Kubernetes version to serve, such as 1.35, or 1.35.0 to also choose the name of the directory
    #[arg(
        long,
        value_name = "VERSION",
        default_value = KubernetesVersion::DEFAULT.to_string(),
        value_parser = Release::parse
    )]
    kubernetes_version: Release,
}

/// A Kubernetes release that a test suite asks for.
#[derive(Clone, Debug)]
struct Release {
    version: KubernetesVersion,
    /// All three numbers, such as `1.35.0`.
    name: String,
}

impl Release {
    fn parse(text: &str) -> Result<Release, String> {
        let text = text.strip_prefix('v').unwrap_or(text);
        let (minor, patch) = match text.rsplit_once('.') {
            Some((minor, patch)) if minor.contains('.') => (minor, Some(patch)),
            _ => (text, None),
        };
        let version = KubernetesVersion::parse_served(minor).map_err(|error| error.to_string())?;

        let name = match patch.map(str::parse::<u32>) {
            Some(Ok(patch)) => format!("{version}.{patch}"),
            Some(Err(_)) => return Err("the patch version is not a number".to_owned()),
            None => version.release().trim_start_matches('v').to_owned(),
        };
        Ok(Release { version, name })
    }
}

/// Creates or updates the directory, and prints its absolute path.
///
/// # Errors
/// If the directory has another kube-apiserver or etcd, or can't be written.
pub(crate) fn run(args: &EnvtestArgs) -> Result<(), Failure> {
    let release = &args.kubernetes_version;
    let assets = args.directory.join(format!("{}-{}", release.name, go_platform()));
    // `go test` runs the tests of each package in the directory of that package.
    let assets = std::path::absolute(&assets).map_err(|error| Failure::file(&assets, &error, WRITE_HELP))?;

    let pintle =
        std::env::current_exe().map_err(|error| failed(format!("can't find this program: {error}")))?;
    let pintle = pintle.into_os_string().into_string().map_err(Failure::NotText)?;

    // Both are checked first, so that a refusal changes nothing.
    for (name, _) in SERVERS {
        check_replaceable(&assets.join(name))?;
    }
    fs::create_dir_all(&assets).map_err(|error| Failure::file(&assets, &error, WRITE_HELP))?;

    for (name, command) in SERVERS {
        let script = script(&pintle, command, release.version);
        replace(&assets.join(name), |path| {
            fs::write(path, &script)?;
            fs::set_permissions(path, Permissions::from_mode(0o755))
        })?;
    }
    link_kubectl(&assets.join("kubectl"))?;

    terminal::print(&format!("{}\n", assets.display()))
}

/// This system as Go names it: `linux-amd64`.
fn go_platform() -> String {
    let os = std::env::consts::OS.replace("macos", "darwin");
    let architecture = std::env::consts::ARCH.replace("x86_64", "amd64").replace("aarch64", "arm64");
    format!("{os}-{architecture}")
}

fn check_replaceable(path: &Path) -> Result<(), Failure> {
    let help = "choose another directory, or remove this file";
    match fs::read(path) {
        Ok(content) if content.starts_with(SCRIPT_HEADER.as_bytes()) => Ok(()),
        Ok(_) => {
            let problem = format!("{} exists, and `pintle envtest` did not write it", path.display());
            Err(Failure::with_help(problem, help))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(Failure::file(path, &error, help)),
    }
}

fn script(pintle: &str, command: &str, version: KubernetesVersion) -> String {
    let variable = KubernetesVersion::VARIABLE;
    let quoted = pintle.replace('\'', r"'\''");
    format!(
        "{SCRIPT_HEADER}export {variable}=\"${{{variable}:-{version}}}\"\nexec '{quoted}' {command} \"$@\"\n"
    )
}

/// Links to the kubectl in `PATH`, unless the directory has one.
fn link_kubectl(link: &Path) -> Result<(), Failure> {
    if link.exists() {
        return Ok(());
    }

    let directories = std::env::var_os("PATH").unwrap_or_default();
    let mut candidates = std::env::split_paths(&directories).map(|directory| directory.join("kubectl"));
    let Some(kubectl) = candidates.find(|path| path.is_file()) else {
        errln!(
            "warning: kubectl is not in PATH; tests can't run it, and DownloadBinaryAssets will download it"
        );
        return Ok(());
    };
    replace(link, |path| symlink(std::path::absolute(&kubectl)?, path))
}

/// Creates a file under another name and renames it, because running tests may start it at any time.
fn replace(path: &Path, create: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), Failure> {
    let temporary = path.with_extension(std::process::id().to_string());
    let replaced = create(&temporary).and_then(|()| fs::rename(&temporary, path));
    replaced.map_err(|error| Failure::file(path, &error, WRITE_HELP))
}
