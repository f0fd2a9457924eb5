//! A new kube-apiserver with an etcd of its own, on the loopback address. No other client has changed its objects.

use crate::failure::Failure;
use crate::file;
use crate::program;
use pintle_launcher::apiserver::{User, address_flags, admin_token_file, kubeconfig};
use pintle_launcher::{Log, Process, etcd, free_address};
use pintle_meta::value::{Value, parse};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// Pause between two polls of the server.
const PAUSE: Duration = Duration::from_secs(1);
/// Number of polls after which the server is given up.
const ATTEMPTS_MAX: usize = 180;

/// Running programs, which are killed when this is dropped.
pub(super) struct Server {
    processes: Vec<Process>,
    directory: TempDir,
}

impl Server {
    pub(super) fn start(kube_apiserver: &Path) -> Result<Server, Failure> {
        let directory = TempDir::new().map_err(|error| Failure::file(&std::env::temp_dir(), error))?;
        let mut server = Server { processes: Vec::new(), directory };

        let etcd_url = format!("http://{}", free_address().map_err(not_running)?);
        server.spawn(etcd::single_member_command(server.directory.path(), &etcd_url), "etcd")?;

        let key = server.write("key.pem", &stdout(Command::new("openssl").args(["genrsa", "2048"]))?)?;
        let token = stdout(Command::new("openssl").args(["rand", "-hex", "16"]))?;
        let tokens = server.write("tokens.csv", &admin_token_file(token.trim()))?;

        // kube-apiserver writes its self-signed certificate beside the kubeconfig.
        let address = free_address().map_err(not_running)?;
        server.write(
            "kubeconfig",
            &kubeconfig(address, Path::new("apiserver.crt"), User::Token(token.trim())),
        )?;

        let mut command = Command::new(kube_apiserver);
        command.args(address_flags(address)).args(["--etcd-servers", &etcd_url, "--authorization-mode=RBAC"]);
        command.arg("--cert-dir").arg(server.directory.path()).arg("--token-auth-file").arg(tokens);
        command.arg("--service-account-issuer=https://kubernetes.default.svc");
        command.arg("--service-account-key-file").arg(&key);
        command.arg("--service-account-signing-key-file").arg(&key);
        server.spawn(command, "kube-apiserver")?;
        Ok(server)
    }

    /// Result of `read` once the server is ready and two calls agree: some objects are created after it is ready.
    pub(super) fn when_settled(
        &mut self,
        read: impl Fn(&Server) -> Result<String, Failure>,
    ) -> Result<String, Failure> {
        let mut last = Ok(String::new());
        for _ in 0..ATTEMPTS_MAX {
            std::thread::sleep(PAUSE);
            self.processes.iter_mut().try_for_each(Process::check_running).map_err(not_running)?;

            let current = match self.request("/readyz") {
                Ok(_) => Ok(read(self)?),
                Err(failure) => Err(failure),
            };
            if matches!((&last, &current), (Ok(last), Ok(current)) if last == current) {
                return current;
            }
            last = current;
        }

        last?;
        Err(Failure::Found("the objects of kube-apiserver keep changing".to_owned()))
    }

    /// JSON at a path of the API.
    pub(super) fn get(&self, path: &str) -> Result<Value, Failure> {
        parse(self.request(path)?.as_bytes()).map_err(|error| Failure::Found(format!("GET {path}: {error}")))
    }

    fn request(&self, path: &str) -> Result<String, Failure> {
        let mut kubectl = Command::new(std::env::var_os("KUBECTL").unwrap_or_else(|| "kubectl".into()));
        kubectl.arg("--kubeconfig").arg(self.path("kubeconfig"));
        stdout(kubectl.args(["--request-timeout=10s", "get", "--raw", path]))
    }

    fn spawn(&mut self, command: Command, name: &str) -> Result<(), Failure> {
        let process =
            Process::spawn(command, Log::named(name, self.directory.path())).map_err(not_running)?;
        self.processes.push(process);
        Ok(())
    }

    fn write(&self, name: &str, text: &str) -> Result<PathBuf, Failure> {
        let path = self.path(name);
        file::write(&path, text)?;
        Ok(path)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

/// Standard output of a command that must succeed.
pub(super) fn stdout(command: &mut Command) -> Result<String, Failure> {
    let output = program::output(command)?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(program::failure(command, format!("failed: {}", message.trim())));
    }
    String::from_utf8(output.stdout).map_err(|error| program::failure(command, error))
}

/// Error of a server that can't be started, or has ended.
fn not_running(error: io::Error) -> Failure {
    Failure::Found(error.to_string())
}
