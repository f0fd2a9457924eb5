//! A new kube-apiserver with an etcd of its own, on the loopback address. No other client has changed its objects.

use crate::failure::Failure;
use crate::file::{self, read_text};
use crate::program;
use pintle_meta::value::{Value, parse};
use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

/// Pause between two polls of the server.
const PAUSE: Duration = Duration::from_secs(1);
/// Number of polls after which the server is given up.
const ATTEMPTS_MAX: usize = 180;

/// Running programs, which are killed when this is dropped.
pub(super) struct Server {
    /// Each with the path of its log.
    children: Vec<(Child, PathBuf)>,
    directory: TempDir,
}

impl Server {
    pub(super) fn start(kube_apiserver: &Path) -> Result<Server, Failure> {
        let directory = TempDir::new().map_err(|error| Failure::file(&std::env::temp_dir(), error))?;
        let mut server = Server { children: Vec::new(), directory };
        let [client_port, peer_port, secure_port] = free_ports()?;

        let etcd_url = format!("http://127.0.0.1:{client_port}");
        let mut etcd = Command::new("etcd");
        etcd.arg("--data-dir").arg(server.path("etcd"));
        etcd.args(["--listen-client-urls", &etcd_url, "--advertise-client-urls", &etcd_url]);
        etcd.arg(format!("--listen-peer-urls=http://127.0.0.1:{peer_port}"));
        server.spawn(&mut etcd, "etcd.log")?;

        let key = server.write("key.pem", &stdout(Command::new("openssl").args(["genrsa", "2048"]))?)?;
        let token = stdout(Command::new("openssl").args(["rand", "-hex", "16"]))?;
        let tokens =
            server.write("tokens.csv", &format!("{},catalog,catalog,system:masters\n", token.trim()))?;
        server.write("kubeconfig", &kubeconfig(secure_port, token.trim()))?;

        let mut command = Command::new(kube_apiserver);
        command.args(["--etcd-servers", &etcd_url, "--secure-port", &secure_port.to_string()]);
        command.args(["--bind-address=127.0.0.1", "--advertise-address=127.0.0.1"]);
        command.args(["--endpoint-reconciler-type=none", "--authorization-mode=RBAC"]);
        command.arg("--cert-dir").arg(server.directory.path()).arg("--token-auth-file").arg(tokens);
        command.arg("--service-account-issuer=https://kubernetes.default.svc");
        command.arg("--service-account-key-file").arg(&key);
        command.arg("--service-account-signing-key-file").arg(&key);
        server.spawn(&mut command, "kube-apiserver.log")?;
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
            self.check_running()?;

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

    fn check_running(&mut self) -> Result<(), Failure> {
        for (child, log) in &mut self.children {
            if let Some(status) = child.try_wait().map_err(|error| Failure::file(log, error))? {
                let text = read_text(log)?;
                let lines: Vec<&str> = text.lines().collect();
                let end = lines[lines.len().saturating_sub(5)..].join("\n");
                return Err(Failure::file(log, format!("its program has ended ({status}):\n{end}")));
            }
        }
        Ok(())
    }

    fn spawn(&mut self, command: &mut Command, log: &str) -> Result<(), Failure> {
        let log = self.path(log);
        let file = File::create(&log).map_err(|error| Failure::file(&log, error))?;
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file).spawn();
        self.children.push((child.map_err(|error| program::failure(command, error))?, log));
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

impl Drop for Server {
    fn drop(&mut self) {
        for (child, _) in &mut self.children {
            // Both calls fail if the process has ended already.
            let _ = child.kill();
            let _ = child.wait();
        }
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

/// kube-apiserver writes its self-signed certificate beside the kubeconfig.
fn kubeconfig(port: u16, token: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Config\ncurrent-context: own\n\
         contexts: [{{name: own, context: {{cluster: own, user: own}}}}]\n\
         clusters: [{{name: own, cluster: {{server: 'https://127.0.0.1:{port}', \
         certificate-authority: apiserver.crt}}}}]\n\
         users: [{{name: own, user: {{token: '{token}'}}}}]\n"
    )
}

fn free_ports() -> Result<[u16; 3], Failure> {
    let failed = |error| Failure::Found(format!("no port is free: {error}"));
    let mut listeners = Vec::new();
    let mut ports = [0; 3];
    for port in &mut ports {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(failed)?;
        *port = listener.local_addr().map_err(failed)?.port();
        // Held until the end, so that the ports differ.
        listeners.push(listener);
    }
    Ok(ports)
}
