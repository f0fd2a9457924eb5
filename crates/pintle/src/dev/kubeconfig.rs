//! kubeconfig files of a development server, one for each user, with embedded certificates. Only their owner can read
//! them, because they contain private keys.

use super::credentials::Credentials;
use super::data_dir::DataDir;
use pintle_command::failure::Failure;
use pintle_command::kubeconfig::text;
use pintle_command::output_path;
use pintle_command::pki::{make_directory, write_atomically};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// First line of the file of `--kubeconfig`.
const COPY_MARK: &str = "# Written by `pintle dev`, which replaces this file at each start.\n";

/// Writes the files of all users atomically, with one context per server; the first one is the current context.
///
/// # Errors
/// If a file can't be read or written.
pub(super) fn write(
    directory: &DataDir,
    servers: &[(String, SocketAddr)],
    credentials: &Credentials,
) -> Result<(), Failure> {
    let read = |path: &Path| {
        pintle_input::file::read_text_or_bytes(path)
            .map_err(|error| Failure::file(path, &error, "restart: missing files are generated"))
    };
    for (user, files) in &credentials.users {
        let certificate = read(&files.certificate)?;
        let key = read(&files.key)?;
        let text = text(servers, credentials.authority_pem.as_bytes(), user.name, &certificate, &key);
        write_atomically(&directory.kubeconfig(user), text.as_bytes())?;
    }
    Ok(())
}

/// Checks that `--kubeconfig` would not destroy the credentials of other clusters.
///
/// # Errors
/// If the file has something else than an earlier copy.
pub(super) fn check_replaceable(path: &Path) -> Result<(), Failure> {
    let help = "give --kubeconfig the path of a new file; KUBECONFIG=FIRST:SECOND combines two";
    output_path::parse(&path.to_string_lossy()).map_err(|reason| Failure::with_help(reason, help))?;

    // A device such as /dev/null would be replaced, and reading a pipe would block.
    if path.exists() && !path.is_file() {
        return Err(Failure::file(path, &io::Error::other("not a regular file"), help));
    }

    match pintle_input::file::read_text_or_bytes(path) {
        Ok(text) if text.is_empty() || text.starts_with(COPY_MARK.as_bytes()) => Ok(()),
        Ok(_) => {
            let reason = io::Error::other("the file exists, and was not written by `pintle dev`");
            Err(Failure::file(path, &reason, help))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(Failure::file(path, &error, help)),
    }
}

/// Copies a kubeconfig to the file of `--kubeconfig`, and returns the absolute path of that.
///
/// # Errors
/// If a file can't be read or written.
pub(super) fn copy(own: &Path, path: &Path) -> Result<PathBuf, Failure> {
    let help = "give --kubeconfig a path that you can write";
    let path = std::path::absolute(path).map_err(|error| Failure::file(path, &error, help))?;
    let text = pintle_input::file::read_text_or_bytes(own)
        .map_err(|error| Failure::file(own, &error, "start again"))?;

    if let Some(directory) = path.parent() {
        make_directory(directory, help)?;
    }
    write_atomically(&path, &[COPY_MARK.as_bytes(), &text].concat())?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::process::Command;

    #[test]
    fn device_is_not_replaceable() {
        let failure = check_replaceable(Path::new("/dev/null")).unwrap_err().to_string();

        assert!(failure.starts_with("/dev/null: not a regular file"), "{failure}");
        assert!(check_replaceable(Path::new("-")).unwrap_err().to_string().contains("standard output"));
    }

    #[test]
    fn kubectl_reads_the_kubeconfig() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let servers: [(String, SocketAddr); 2] = [("pintle", "[::1]:7443"), ("other", "127.0.0.1:7444")]
            .map(|(name, address)| (name.to_owned(), address.parse().unwrap()));
        fs::write(&path, text(&servers, b"authority", "kubernetes-admin", b"certificate", b"key")).unwrap();

        let kubectl = std::env::var("KUBECTL").unwrap_or_else(|_| "kubectl".to_owned());
        let view = |template: &str| {
            let mut command = Command::new(&kubectl);
            command.args(["config", "view", "--raw", "--minify", "--output", template, "--kubeconfig"]);
            command.arg(&path).output().map(|output| String::from_utf8(output.stdout).unwrap())
        };

        let cases = [
            ("jsonpath={.clusters[0].cluster.server}", "https://[::1]:7443"),
            ("jsonpath={.clusters[0].cluster.certificate-authority-data}", "YXV0aG9yaXR5"),
            ("jsonpath={.users[0].user.client-certificate-data}", "Y2VydGlmaWNhdGU="),
            ("jsonpath={.users[0].user.client-key-data}", "a2V5"),
            ("jsonpath={.current-context} {.contexts[0].context.user}", "pintle kubernetes-admin"),
            ("jsonpath={.contexts[0].context.cluster}", "pintle"),
        ];
        for (template, expected) in cases {
            match view(template) {
                Ok(found) => assert_eq!(found, expected, "{template}"),
                Err(error) => pintle_skip::skip(format_args!("install kubectl, or set KUBECTL ({error})")),
            }
        }
    }
}
