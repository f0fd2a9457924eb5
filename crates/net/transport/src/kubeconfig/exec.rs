//! Credential plugins: programs that print a token or a client certificate. Errors never quote their output.
//!
//! Upstream: exec.Authenticator

use super::credentials::bearer;
use super::error::{ControlCharacters, SettingError};
use super::file::Exec;
use http::HeaderValue;
use pintle_meta::time::Time;
use pintle_meta::value::{parse, to_json};
use pintle_meta::{Map, Value};
use pintle_schema::yaml;
use pintle_sources::Sources;
use pintle_tls::{ClientTls, TlsError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::io::AsyncReadExt;
use tokio::process::Command;
use tokio::sync::Mutex;

pub(super) const V1: &str = "client.authentication.k8s.io/v1";
pub(super) const V1BETA1: &str = "client.authentication.k8s.io/v1beta1";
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

/// Why a plugin has given no credential.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ExecError {
    #[error("{}", format!("exec: executable {program} not found\n\n{install_hint}").trim_end())]
    NotFound { program: String, install_hint: String },
    #[error("exec: executable {program}: {source}")]
    Io { program: String, source: io::Error },
    #[error("exec: executable {program} printed more than {OUTPUT_MAX} bytes")]
    OutputTooLarge { program: String },
    /// The code is -1 if a signal has ended the program.
    #[error("exec: executable {program} failed with exit code {code}")]
    Failed { program: String, code: i32 },
    #[error("exec plugin printed neither JSON nor YAML")]
    Undecodable,
    #[error("exec plugin must return the API version {0}")]
    OtherApiVersion(String),
    #[error("exec plugin returned an invalid expirationTimestamp")]
    InvalidExpiration,
    #[error("exec plugin didn't return a token or cert/key pair")]
    NoCredential,
    #[error("exec plugin returned only certificate or key, not both")]
    IncompleteKeyPair,
    #[error(transparent)]
    InvalidToken(#[from] ControlCharacters),
    #[error(transparent)]
    InvalidKeyPair(#[from] TlsError),
}

impl ExecPlugin {
    /// Plugin of a file in `directory`. `cluster` describes the server to it, if it asks for that.
    ///
    /// Upstream: clientcmd.validateAuthInfo
    pub(super) fn new(config: &Exec, directory: &Path, cluster: Value) -> Result<ExecPlugin, SettingError> {
        if config.command.is_empty() {
            return Err(SettingError::ExecWithoutCommand);
        }
        if ![V1, V1BETA1].contains(&config.api_version.as_str()) {
            return Err(SettingError::ExecApiVersion);
        }
        if config.env.iter().any(|(name, _)| name.is_empty()) {
            return Err(SettingError::ExecEnvWithoutName);
        }
        match config.interactive_mode.as_str() {
            "Never" | "IfAvailable" => {}
            "Always" if config.is_interactive => {}
            "" if config.api_version == V1BETA1 => {}
            _ => return Err(SettingError::ExecInteractiveMode),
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
    pub(super) async fn authenticate(&self, tls: &ClientTls) -> Result<Option<HeaderValue>, ExecError> {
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
    async fn run(&self) -> Result<Vec<u8>, ExecError> {
        let program = || self.program.display().to_string();
        let failed = |source: io::Error| match source.kind() {
            ErrorKind::NotFound => {
                ExecError::NotFound { program: program(), install_hint: self.config.install_hint.clone() }
            }
            _ => ExecError::Io { program: program(), source },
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
            return Err(ExecError::OutputTooLarge { program: program() });
        }

        let status = child.wait().await.map_err(failed)?;
        match status.code() {
            Some(0) => Ok(output),
            code => Err(ExecError::Failed { program: program(), code: code.unwrap_or(-1) }),
        }
    }

    /// Reads an ExecCredential.
    fn accept(&self, output: &[u8], tls: &ClientTls) -> Result<Credential, ExecError> {
        let document = parse(output).or_else(|_| yaml::parse(output).map(|parsed| parsed.value));
        let document = document.map_err(|_| ExecError::Undecodable)?;
        let version = document.text_at(&["apiVersion"]);
        if !version.is_empty() && version != self.config.api_version {
            return Err(ExecError::OtherApiVersion(self.config.api_version.clone()));
        }

        let status = &document["status"];
        let token = status.text_at(&["token"]);
        let authorization = if token.is_empty() { None } else { Some(bearer(token)?) };
        let expires = match status.text_at(&["expirationTimestamp"]) {
            "" => None,
            time => Some(Time::parse(time).map_err(|_| ExecError::InvalidExpiration)?),
        };

        let pair = match (status.text_at(&["clientCertificateData"]), status.text_at(&["clientKeyData"])) {
            ("", "") if token.is_empty() => return Err(ExecError::NoCredential),
            ("", "") => None,
            ("", _) | (_, "") => return Err(ExecError::IncompleteKeyPair),
            (certificate, key) => Some((certificate.as_bytes(), key.as_bytes())),
        };
        tls.set_identity(pair)?;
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
            let error = plugin.authenticate(&tls).await.unwrap_err().to_string();
            assert!(error.contains(expected) && !error.contains("s3cret"), "{error}");
        }
    }
}
