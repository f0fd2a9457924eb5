//! `cargo xtask profile`: records which code a server runs most, for profile-guided optimization.

use super::build;
use crate::Outcome;
use crate::failure::Failure;
use crate::program;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf, absolute};
use std::process::{Child, Command, Stdio};

/// Directory of the counts of each process, and of the data of the servers.
const TRAINING_DIRECTORY: &str = "target/profile-guided/training";

/// The rows of the comparison, with embedded and with separate storage.
const COMPARE: &str = "compare --rounds=1 --scale=0.3";
/// The production shape, in which requests arrive one by one, and the heartbeats of nodes are held.
const PACED: &str = "compare --members=3 --apiservers=2 --rate=200 --rounds=1 --pods=500 \
    --rows=create-pod-protobuf,patch-status,renew-lease,get-pod,cluster \
    --nodes=1000 --pods-per-node=2 --pod-rate=2 --seconds=90";
/// The loss of an API server, after which its watchers connect to the other one and resume.
const FAILOVER: &str = "compare --members=3 --apiservers=2 --rounds=1 --rows=failover --watchers=5000";
/// The requests of kubelets and controllers.
const CLUSTER: &str = "cluster --nodes=100 --pod-rate=20 --seconds=20";
/// The servers for [`CLUSTER`], which add replication and client certificates.
const DEV: &str = "dev --nodes=3 --port=0 --no-controllers";

/// Flags of `cargo xtask profile`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// File of the profile
    #[arg(long, value_name = "FILE", default_value = "target/package/pintle.profdata")]
    output: PathBuf,
    /// LLVM's tool for profiles, in the version that `rustc -vV` names; by default rustup's
    #[arg(long, value_name = "FILE")]
    llvm_profdata: Option<PathBuf>,
    /// Load generator; a build of this work tree with the cargo profile `dist` if not set
    #[arg(long, value_name = "FILE")]
    pintle_load: Option<PathBuf>,
}

/// Builds a server that counts its branches, puts it under load, and writes the counts to one file.
///
/// # Errors
/// If `llvm-profdata` is missing, or a build or the load fails.
pub(crate) fn record(args: &Args) -> Outcome {
    write_profile(args)?;
    println!("next: cargo xtask package --profile-data {}", args.output.display());
    Ok(())
}

/// Like [`record`], with the flags of the packages. Returns the file, with which the build can be repeated.
pub(super) fn record_for_packages(packages: &super::Args) -> Result<PathBuf, Failure> {
    let args = Args {
        output: packages.output.join("pintle.profdata"),
        llvm_profdata: packages.llvm_profdata.clone(),
        pintle_load: packages.tools.as_ref().map(|tools| tools.join("pintle-load")),
    };
    write_profile(&args)?;
    Ok(args.output)
}

fn write_profile(args: &Args) -> Outcome {
    // First, so that a mistake is reported before the long build.
    let llvm_profdata = find_llvm_profdata(args)?;

    let server = build::instrumented_server()?;
    let load = match &args.pintle_load {
        Some(load) => load.clone(),
        None => build::tools(&["pintle-load"])?.join("pintle-load"),
    };

    let training = Training::prepare(server, load)?;
    training.run_comparison()?;
    training.run_cluster()?;

    let directory = args.output.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(directory).map_err(|error| Failure::file(directory, error))?;
    let mut merge = Command::new(llvm_profdata);
    program::run(merge.args(["merge", "--output"]).arg(&args.output).arg(training.counts()))?;

    let directory = &training.directory;
    fs::remove_dir_all(directory).map_err(|error| Failure::file(directory, error))
}

fn find_llvm_profdata(args: &Args) -> Result<PathBuf, Failure> {
    let path = match &args.llvm_profdata {
        Some(path) => path.clone(),
        None => Path::new(&build::rustc_print("target-libdir")?).with_file_name("bin").join("llvm-profdata"),
    };

    if !program::exists(&path.to_string_lossy(), "--help") {
        let reason = "can't be run\nhelp: run `rustup component add llvm-tools`, or set --llvm-profdata";
        return Err(Failure::file(&path, reason));
    }
    Ok(path)
}

/// The load under which the profile is recorded. Code that it does not reach is optimized for size.
struct Training {
    server: PathBuf,
    load: PathBuf,
    directory: PathBuf,
}

impl Training {
    fn prepare(server: PathBuf, load: PathBuf) -> Result<Training, Failure> {
        let failed = |error| Failure::file(Path::new(TRAINING_DIRECTORY), error);

        let directory = absolute(TRAINING_DIRECTORY).map_err(failed)?;
        if directory.exists() {
            fs::remove_dir_all(&directory).map_err(failed)?;
        }
        Ok(Training { server, load, directory })
    }

    fn counts(&self) -> PathBuf {
        self.directory.join("counts")
    }

    fn run_comparison(&self) -> Outcome {
        let server = self.server.display();

        let mut compare = self.command(&self.load, COMPARE);
        compare.arg(format!("embedded={server}")).arg(format!("separate={server},{server}"));
        program::run(&mut compare)?;
        program::run(self.command(&self.load, PACED).arg(&self.server))?;
        program::run(self.command(&self.load, FAILOVER).arg(&self.server))
    }

    fn run_cluster(&self) -> Outcome {
        let data = self.directory.join("data");

        let mut dev = self.command(&self.server, DEV);
        dev.arg("--data-dir").arg(&data).stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = dev.spawn().map_err(|error| program::failure(&dev, error))?;

        let mut cluster = self.command(&self.load, CLUSTER);
        cluster.arg("--kubeconfig").arg(data.join("kubeconfig"));
        let outcome = match wait_until_ready(&mut child) {
            Ok(()) => program::run(&mut cluster),
            Err(error) => Err(program::failure(&dev, error)),
        };

        // A killed process would not write its counts.
        program::run(Command::new("kill").arg(child.id().to_string()))?;
        child.wait().map_err(|error| program::failure(&dev, error))?;
        outcome
    }

    /// Each server that the command starts writes its counts to a file of its own when it exits.
    fn command(&self, program: &Path, words: &str) -> Command {
        let mut command = Command::new(program);
        command.args(words.split(' ')).env("LLVM_PROFILE_FILE", self.counts().join("%p.profraw"));
        command
    }
}

/// `pintle dev` prints its first line when it serves.
fn wait_until_ready(dev: &mut Child) -> io::Result<()> {
    let stdout = dev.stdout.as_mut().expect("it is piped");

    match BufReader::new(stdout).read_line(&mut String::new())? {
        0 => Err(io::Error::other("has ended before it was ready")),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_tool_is_reported_before_the_build() {
        let llvm_profdata = Some(PathBuf::from("no/llvm-profdata"));
        let args = Args { output: PathBuf::new(), llvm_profdata, pintle_load: None };

        let error = record(&args).unwrap_err().to_string();
        assert!(error.starts_with("no/llvm-profdata: can't be run\nhelp: "), "{error}");
    }
}
