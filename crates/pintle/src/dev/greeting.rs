//! Message of `pintle dev` when the server is ready. Its first line can be pasted into a shell.

use super::data_dir::DataDir;
use super::users::USERS;
use pintle_command::terminal;
use pintle_meta::KubernetesVersion;
use std::net::SocketAddr;
use std::path::Path;

/// Last lines of the message in a debug build.
pub(super) const BUILD_NOTICE: &str = if cfg!(debug_assertions) {
    "\nThis build is not optimized. For measurements, use `cargo run --release --package pintle -- dev`.\n"
} else {
    ""
};

/// Text with the address, example commands, and the location of the objects; `storage` is `None` if they are in memory.
/// `details` are the lines about Pintle's own commands, users, the web page and the audit log.
pub(super) fn greeting(
    version: KubernetesVersion,
    address: SocketAddr,
    kubeconfig: &Path,
    details: &str,
    storage: Option<&Path>,
) -> String {
    let stored = match storage {
        Some(directory) => format!("Objects are stored in {}.", directory.display()),
        None => "Objects are stored in memory and lost when the server stops.".to_owned(),
    };

    format!(
        "\
export KUBECONFIG={}

Kubernetes {} is served at https://{address}. Paste the line above into another terminal, then try:

  kubectl get namespaces
  kubectl create configmap hello --from-literal=greeting=hi
  kubectl get configmap hello --output=yaml

{details}
{stored} Press Ctrl-C to stop the server.
{BUILD_NOTICE}",
        quoted(&kubeconfig.display().to_string()),
        version.release(),
    )
}

/// Lines with commands that kubectl lacks. They use the ConfigMap of the examples before them.
pub(super) const OWN_COMMANDS: &str = "\
See each stage of a request, see who has changed what, and undo a deletion:

  pintle trace get configmap hello
  kubectl delete configmap hello
  pintle history configmap/hello
  pintle undelete configmap/hello --apply

";

/// Line that says what the archive keeps.
pub(super) const HISTORY_NOTICE: &str =
    "\nHistory is on, so deleted Secrets stay on the disk for a day. --no-archive deletes it.\n";

/// Lines with the kubeconfig files of the users besides the administrator.
pub(super) fn users(directory: &DataDir) -> String {
    let mut text =
        "That kubeconfig makes you the administrator. There are users with fewer rights, too:\n\n".to_owned();
    for user in USERS {
        if let Some(role) = user.role {
            let path = quoted(&directory.kubeconfig(&user).display().to_string());
            text.push_str(&format!("  {:10} role {role}: --kubeconfig={path}\n", user.name));
        }
    }
    text
}

/// Line with the file that opens the web page.
pub(super) fn web_page(directory: &DataDir) -> String {
    format!("\nTo watch the server at work, open file://{} in a browser.\n", directory.web_page().display())
}

/// Prints to standard output. The server goes on if nobody reads that, as after `pintle dev | head -1`.
pub(super) fn print(text: &str) {
    if let Err(failure) = terminal::print(text) {
        tracing::warn!(%failure, "printing failed; the server continues");
    }
}

/// Quotes a word for a shell if necessary.
pub(super) fn quoted(word: &str) -> String {
    let plain = |letter: char| letter.is_alphanumeric() || "/._-+:@%,=".contains(letter);
    if word.chars().all(plain) { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_line_exports_kubeconfig() {
        let first = |path: &str| {
            let text = greeting(
                KubernetesVersion::DEFAULT,
                ([127, 0, 0, 1], 6443).into(),
                Path::new(path),
                "",
                None,
            );
            text.lines().next().unwrap().to_owned()
        };
        assert_eq!(first("/home/me/.pintle/kubeconfig"), "export KUBECONFIG=/home/me/.pintle/kubeconfig");
        assert_eq!(first("/my home/it's/k"), r"export KUBECONFIG='/my home/it'\''s/k'");
    }

    #[test]
    fn message_contains_the_location_of_objects() {
        let text = |storage| {
            greeting(KubernetesVersion::DEFAULT, ([127, 0, 0, 1], 6443).into(), Path::new("/k"), "", storage)
        };
        let on_disk = text(Some(Path::new("/d/storage")));
        let in_memory = text(None);

        assert!(on_disk.contains("Objects are stored in /d/storage. Press Ctrl-C"));
        assert!(
            in_memory.contains("Objects are stored in memory and lost when the server stops. Press Ctrl-C")
        );
    }
}
