//! Credential plugins: programs that print a token or a client certificate. Errors never quote their output.
//!
//! Upstream: exec.Authenticator

use super::credentials::bearer;
use super::file::Exec;
use http::HeaderValue;
use pintle_config::Sources;
use pintle_meta::time::Time;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Map, Value};
use pintle_schema::yaml;
use pintle_tls::ClientTls;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::io::AsyncReadExt;
use tokio::process::Command;
use tokio::sync::Mutex;

const V1: &str = "client.authentication.k8s.io/v1";
const V1BETA1: &str = "client.authentication.k8s.io/v1beta1";
/// Maximum size of the output of a plugin, in bytes.
const OUTPUT_MAX: u64 = 1024 * 1024;

/// Plugin, and what it has printed last.
pub(super) struct ExecPlugin {
    config: Exec,
    program: PathBuf,
    /// Value of `KUBERNETES_EXEC_INFO`.
    info: String,
    /// Held while the program runs, so that requests share one run.
    credential: Mutex<Option<Credential>>,
}

struct Credential {
    authorization: Option<HeaderValue>,
    /// Seconds since 1970.
    expires: Option<i64>,
}

impl ExecPlugin {
    /// Plugin of a file in `directory`. `cluster` describes the server to it, if it asks for that.
    ///
    /// Upstream: clientcmd.validateAuthInfo
    pub(super) fn new(config: &Exec, directory: &Path, cluster: Value) -> Result<ExecPlugin, String> {
        if config.command.is_empty() {
            return Err("exec.command is missing".to_owned());
        }
        if ![V1, V1BETA1].contains(&config.api_version.as_str()) {
            return Err(format!("exec.apiVersion must be {V1} or {V1BETA1}"));
        }
        if config.env.iter().any(|(name, _)| name.is_empty()) {
            return Err("an item of exec.env has no name".to_owned());
        }
        match config.interactive_mode.as_str() {
            "Never" | "IfAvailable" => {}
            "Always" if config.is_interactive => {}
            "" if config.api_version == V1BETA1 => {}
            _ => return Err("exec.interactiveMode must be Never or IfAvailable".to_owned()),
        }

        let mut spec = Map::new();
        if config.provide_cluster_info {
            spec.insert("cluster", cluster);
        }
        spec.insert("interactive", config.is_interactive);
        let info = Value::from([
            ("kind", "ExecCredential".into()),
            ("apiVersion", config.api_version.as_str().into()),
            ("spec", spec.into()),
        ]);

        // A name without a slash is looked up in PATH.
        let base = if config.command.contains('/') { directory } else { Path::new("") };
        Ok(ExecPlugin {
            config: config.clone(),
            program: base.join(&config.command),
            info: String::from_utf8_lossy(&to_json(&info)).into_owned(),
            credential: Mutex::default(),
        })
    }

    /// Returns the value of `Authorization`, if there is a token. Runs the program if its last credential has
    /// expired, and gives its client certificate to `tls`.
    pub(super) async fn authenticate(&self, tls: &ClientTls) -> Result<Option<HeaderValue>, String> {
        let mut cached = self.credential.lock().await;
        let now = Sources.unix_seconds();
        cached.take_if(|credential| credential.expires.is_some_and(|expires| expires <= now));

        if cached.is_none() {
            let output = self.run().await?;
            *cached = Some(self.accept(&output, tls)?);
        }
        Ok(cached.as_ref().and_then(|credential| credential.authorization.clone()))
    }

    /// Makes the next request run the program, unless it has run since `rejected` was sent.
    pub(super) async fn forget(&self, rejected: Option<&HeaderValue>) {
        self.credential.lock().await.take_if(|credential| credential.authorization.as_ref() == rejected);
    }

    /// Returns the standard output of the program. It is killed when the request ends.
    async fn run(&self) -> Result<Vec<u8>, String> {
        let program = self.program.display();
        let failed = |error: std::io::Error| match error.kind() {
            ErrorKind::NotFound => {
                format!("exec: executable {program} not found\n\n{}", self.config.install_hint)
                    .trim_end()
                    .to_owned()
            }
            _ => format!("exec: executable {program}: {error}"),
        };

        let mut command = Command::new(&self.program);
        command.args(&self.config.args).envs(self.config.env.clone()).env("KUBERNETES_EXEC_INFO", &self.info);
        let stdin = if self.config.is_interactive { Stdio::inherit() } else { Stdio::null() };
        command.stdin(stdin).stdout(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().map_err(failed)?;

        let mut output = Vec::new();
        let stdout = child.stdout.take().expect("the output is piped");
        stdout.take(OUTPUT_MAX + 1).read_to_end(&mut output).await.map_err(failed)?;
        if output.len() as u64 > OUTPUT_MAX {
            return Err(format!("exec: executable {program} printed more than {OUTPUT_MAX} bytes"));
        }

        match child.wait().await.map_err(failed)?.code() {
            Some(0) => Ok(output),
            code => Err(format!("exec: executable {program} failed with exit code {}", code.unwrap_or(-1))),
        }
    }

    /// Reads an ExecCredential.
    fn accept(&self, output: &[u8], tls: &ClientTls) -> Result<Credential, String> {
        let document = parse(output).or_else(|_| yaml::parse(output).map(|parsed| parsed.value));
        let document = document.map_err(|_| "exec plugin printed neither JSON nor YAML")?;
        let version = document.text_at(&["apiVersion"]);
        if !version.is_empty() && version != self.config.api_version {
            return Err(format!("exec plugin must return the API version {}", self.config.api_version));
        }

        let status = &document["status"];
        let token = status.text_at(&["token"]);
        let authorization = if token.is_empty() { None } else { Some(bearer(token)?) };
        let expires = match status.text_at(&["expirationTimestamp"]) {
            "" => None,
            time => {
                Some(Time::parse(time).map_err(|_| "exec plugin returned an invalid expirationTimestamp")?)
            }
        };

        let pair = match (status.text_at(&["clientCertificateData"]), status.text_at(&["clientKeyData"])) {
            ("", "") if token.is_empty() => {
                return Err("exec plugin didn't return a token or cert/key pair".to_owned());
            }
            ("", "") => None,
            ("", _) | (_, "") => {
                return Err("exec plugin returned only certificate or key, not both".to_owned());
            }
            (certificate, key) => Some((certificate.as_bytes(), key.as_bytes())),
        };
        tls.set_identity(pair).map_err(|error| error.to_string())?;
        Ok(Credential { authorization, expires: expires.map(Time::unix) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_tls::{ClientFiles, DefaultTrust};

    fn plugin(script: &str) -> (ExecPlugin, ClientTls) {
        let config = Exec {
            api_version: V1BETA1.to_owned(),
            command: "sh".to_owned(),
            args: vec!["-c".to_owned(), script.to_owned()],
            env: vec![("PREFIX".to_owned(), "t".to_owned())],
            ..Exec::default()
        };
        let tls = ClientTls::load(ClientFiles::default(), DefaultTrust::SkipVerify, "http/1.1").unwrap();
        (ExecPlugin::new(&config, Path::new("/"), Value::map()).unwrap(), tls.without_identity())
    }

    #[tokio::test]
    async fn token_is_kept_until_it_expires_or_is_rejected() {
        for (expires, is_kept) in [("2999-01-01T00:00:00Z", true), ("2001-01-01T00:00:00Z", false)] {
            let script = format!("echo \"status: {{token: $PREFIX$$, expirationTimestamp: '{expires}'}}\"");
            let (plugin, tls) = plugin(&script);
            let first = plugin.authenticate(&tls).await.unwrap();
            assert!(first.as_ref().unwrap().as_bytes().starts_with(b"Bearer t"));
            assert_eq!(plugin.authenticate(&tls).await.unwrap() == first, is_kept);

            plugin.forget(first.as_ref()).await;
            assert_ne!(plugin.authenticate(&tls).await.unwrap(), first);
        }
    }

    #[tokio::test]
    async fn errors_do_not_quote_the_output() {
        for (script, expected) in [
            ("echo s3cret; exit 3", "failed with exit code 3"),
            ("echo 'status: {token: *s3cret}'", "neither JSON nor YAML"),
            ("echo s3cret", "didn't return a token"),
            ("echo 'status: {clientKeyData: s3cret}'", "only certificate or key"),
            ("echo '{apiVersion: s3cret, status: {token: a}}'", "must return the API version"),
            ("yes s3cret", "printed more than"),
        ] {
            let (plugin, tls) = plugin(script);
            let error = plugin.authenticate(&tls).await.unwrap_err();
            assert!(error.contains(expected) && !error.contains("s3cret"), "{error}");
        }
    }
}
