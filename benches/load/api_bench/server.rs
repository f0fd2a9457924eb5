//! API server under test, with a temporary data directory.

use crate::client::Client;
use crate::failure::Failure;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// Running server, which is killed when dropped, together with its data directory.
#[derive(Debug)]
pub(crate) struct Server {
    child: Child,
    directory: PathBuf,
}

impl Server {
    /// Starts a server, and waits until it is ready.
    ///
    /// # Errors
    /// If the program does not exist, or ends before it is ready.
    pub(crate) fn start(program: &Path) -> Result<Server, Failure> {
        if !program.exists() {
            return Err(Failure::NoProgram(program.to_owned()));
        }
        let directory = std::env::temp_dir().join(format!("pintle-api-bench-{}", std::process::id()));
        let mut command = Command::new(program);
        command.args(["dev", "--port=0", "--data-dir"]).arg(&directory);
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let stdout = child.stdout.take();
        let server = Server { child, directory };
        let mut line = String::new();
        let read = stdout.map(|stdout| BufReader::new(stdout).read_line(&mut line)).transpose()?;
        match read {
            Some(bytes) if bytes > 0 => Ok(server),
            _ => Err(Failure::Server("the server ended before it was ready".to_owned())),
        }
    }

    pub(crate) fn process(&self) -> u32 {
        self.child.id()
    }

    /// Connects as administrator.
    ///
    /// # Errors
    /// If the connection fails.
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        let kubeconfig = std::fs::read_to_string(self.directory.join("kubeconfig"))?;
        let address = kubeconfig.lines().find_map(|line| line.trim().strip_prefix("server: https://"));
        let address = address.and_then(|address| address.trim_matches('"').parse().ok());
        let address =
            address.ok_or_else(|| Failure::Server("the kubeconfig has no server address".to_owned()))?;
        Client::connect(address, &self.directory.join("pki")).await
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Cleanup is best effort.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}
