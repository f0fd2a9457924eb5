//! The commands that the output advises. Each runs as it is printed, against the same cluster and the same history.

use pintle_command::terminal::printable;

/// The flags that choose the cluster and the source of history, as the user gave them.
#[derive(Clone, Default)]
pub(crate) struct Advice {
    of_cluster: String,
    of_source: String,
}

impl Advice {
    pub(super) fn new(of_cluster: impl Iterator<Item = (&'static str, String)>) -> Advice {
        let of_cluster = of_cluster.map(|(flag, value)| format!(" {flag} {}", shell_word(&value))).collect();
        Advice { of_cluster, of_source: String::new() }
    }

    /// Adds a flag that says where stored objects are read.
    pub(crate) fn add_source_flag(&mut self, flag: &str, value: &str) {
        self.of_source += &format!(" {flag} {}", shell_word(value));
    }

    /// Whether each command gets the user's `--at`.
    pub(crate) fn has_moment(&self) -> bool {
        self.of_source.contains(" --at ")
    }

    /// `arguments` must have each text of others as a [`shell_word`].
    pub(crate) fn pintle(&self, arguments: &str) -> String {
        format!("`pintle {arguments}{}{}`", self.of_cluster, self.of_source)
    }

    /// The same for a command that reads no history.
    pub(crate) fn pintle_without_source(&self, arguments: &str) -> String {
        format!("`pintle {arguments}{}`", self.of_cluster)
    }

    /// The same for kubectl.
    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        format!("`kubectl {arguments}{}`", self.of_cluster)
    }
}

/// Quotes a name, whose owner may have chosen it so that a shell would run it.
pub(crate) fn shell_word(text: &str) -> String {
    shlex::try_quote(&printable(text)).expect("a printable text has no NUL").into_owned()
}

/// The arguments that name an object: `deployments.apps/web -n shop`.
pub(crate) fn object_arguments(object: &str, namespace: &str) -> String {
    match namespace {
        "" => shell_word(object),
        _ => format!("{} -n {}", shell_word(object), shell_word(namespace)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_in_a_shell() {
        let advice = Advice::new([("--context", "my prod".to_owned())].into_iter());
        let command = advice.kubectl(&format!("get {}", object_arguments("roles/$(id);x", "shop")));

        let words = shlex::split(command.trim_matches('`')).unwrap();
        assert_eq!(words, ["kubectl", "get", "roles/$(id);x", "-n", "shop", "--context", "my prod"]);
        assert!(command.contains("'roles/$(id);x'"), "{command}");
    }
}
