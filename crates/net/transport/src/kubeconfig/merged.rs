//! The kubeconfig files of a command-line tool, found and merged as by kubectl.
//!
//! Upstream: clientcmd.ClientConfigLoadingRules

use super::endpoint::EndpointError;
use super::file::{Cluster, File, User};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Kubeconfig and context that the user of a tool has chosen.
#[derive(Clone, Debug, Default)]
pub struct KubeconfigChoice {
    /// The file; by default all files in `$KUBECONFIG`, or `~/.kube/config`.
    pub path: Option<PathBuf>,
    /// Name of the context; by default the current one.
    pub context: Option<String>,
}

/// Entry of a kubeconfig, with the path of its file. Paths in the entry are relative to that file.
pub(super) struct Located<T> {
    pub(super) entry: T,
    pub(super) path: PathBuf,
}

/// The chosen context.
pub(super) struct Selection {
    pub(super) context: String,
    /// "" if the context has none.
    pub(super) namespace: String,
    pub(super) cluster: Located<Cluster>,
    pub(super) user: Located<User>,
    /// URLs of the other contexts that have the same user and the same CA.
    pub(super) siblings: Vec<String>,
}

/// Files in the order of their precedence.
struct Files(Vec<Located<File>>);

impl<T> Located<T> {
    pub(super) fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }
}

impl KubeconfigChoice {
    /// Reads the files, and returns the cluster and user of the context.
    pub(super) fn select(&self) -> Result<Selection, EndpointError> {
        let paths = match &self.path {
            Some(path) => vec![path.clone()],
            None => default_paths(),
        };
        if paths.is_empty() {
            return Err(EndpointError::NoKubeconfig);
        }

        // An invalid file only matters if the files before it lack something.
        let mut files = Files(Vec::new());
        let read = files.read(paths);
        match files.select(self.context.as_deref()) {
            Ok(selection) => Ok(selection),
            Err(missing) => Err(read.err().unwrap_or(missing)),
        }
    }
}

/// Files that are missing or empty are left out.
fn default_paths() -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = match std::env::var_os("KUBECONFIG").filter(|paths| !paths.is_empty()) {
        Some(paths) => std::env::split_paths(&paths).collect(),
        None => std::env::home_dir().map(|home| home.join(".kube/config")).into_iter().collect(),
    };

    // A pipe has no length.
    paths.retain(|path| path.metadata().is_ok_and(|file| !file.is_file() || file.len() > 0));
    paths
}

impl Files {
    /// Adds the files up to the first invalid one.
    fn read(&mut self, paths: Vec<PathBuf>) -> Result<(), EndpointError> {
        for path in paths {
            let entry = File::read(&path).map_err(|reason| EndpointError::in_file(&path, reason))?;
            self.0.push(Located { entry, path });
        }
        Ok(())
    }

    fn select(mut self, chosen: Option<&str>) -> Result<Selection, EndpointError> {
        let current = self.0.iter().map(|file| &*file.entry.current_context).find(|name| !name.is_empty());
        let name = chosen.or(current).ok_or(EndpointError::NoContext)?.to_owned();

        let siblings = self.siblings(&name);
        let context = self.take("context", &name, |file| file.contexts.remove(&name))?.entry;
        let cluster =
            self.take("cluster", &context.cluster, |file| file.clusters.remove(&context.cluster))?;
        let mut user = if context.user.is_empty() {
            Located { entry: User::default(), path: cluster.path.clone() }
        } else {
            self.take("user", &context.user, |file| file.users.remove(&context.user))?
        };
        user.entry.name = context.user;

        Ok(Selection { context: name, namespace: context.namespace, cluster, user, siblings })
    }

    /// No server with another CA may see the credentials of a context, so one without a CA has no siblings.
    fn siblings(&self, chosen: &str) -> Vec<String> {
        let describe = |name: &str| {
            let context = self.0.iter().find_map(|file| file.entry.contexts.get(name))?;
            let cluster = self.0.iter().find_map(|file| file.entry.clusters.get(&context.cluster))?;
            let authority = [&cluster.certificate_authority, &cluster.certificate_authority_data];
            let has_authority = authority.iter().any(|text| !text.is_empty());
            has_authority.then_some(((&context.user, authority), &cluster.server))
        };

        let Some((own, own_url)) = describe(chosen) else { return Vec::new() };
        let all = self.0.iter().flat_map(|file| file.entry.contexts.keys()).filter_map(|name| describe(name));
        let others = all.filter(|(identity, url)| *identity == own && *url != own_url);
        Vec::from_iter(BTreeSet::from_iter(others.map(|(_, url)| url.clone())))
    }

    /// Removes an entry from the first file that has it.
    fn take<T>(
        &mut self,
        kind: &'static str,
        name: &str,
        remove: impl Fn(&mut File) -> Option<T>,
    ) -> Result<Located<T>, EndpointError> {
        for file in &mut self.0 {
            if let Some(entry) = remove(&mut file.entry) {
                return Ok(Located { entry, path: file.path.clone() });
            }
        }
        Err(EndpointError::NoEntry { kind, name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files() -> Files {
        let file = |path: &str, text: &str| Located {
            entry: File::parse(text.as_bytes(), &mut Vec::new()).unwrap(),
            path: path.into(),
        };
        let first = "users: [{name: u, user: {token: first}}]";
        let second = "current-context: c\n\
                      contexts: [{name: c, context: {cluster: a, user: u}}, {name: d, context: {cluster: b}}]\n\
                      clusters: [{name: a, cluster: {server: s}}]\n\
                      users: [{name: u, user: {token: second}}]";
        Files(vec![file("/one/config", first), file("/two/config", second)])
    }

    #[test]
    fn each_entry_comes_from_the_first_file_that_has_it() {
        let selection = files().select(None).unwrap();

        assert_eq!(selection.context, "c");
        assert_eq!(selection.user.entry.token, "first");
        assert_eq!(selection.user.directory(), Path::new("/one"));
        assert_eq!(selection.cluster.directory(), Path::new("/two"));
    }

    #[test]
    fn siblings_have_the_same_user_and_the_same_authority() {
        let kubeconfig = "
clusters:
- {name: a, cluster: {server: a, certificate-authority-data: ours}}
- {name: b, cluster: {server: b, certificate-authority-data: ours}}
- {name: c, cluster: {server: c, certificate-authority-data: ours}}
- {name: d, cluster: {server: d, certificate-authority-data: theirs}}
- {name: e, cluster: {server: e}}
- {name: f, cluster: {server: f}}
contexts:
- {name: a, context: {cluster: a, user: admin}}
- {name: b, context: {cluster: b, user: admin}}
- {name: c, context: {cluster: c, user: other}}
- {name: d, context: {cluster: d, user: admin}}
- {name: e, context: {cluster: e, user: admin}}
- {name: f, context: {cluster: f, user: admin}}";
        let entry = File::parse(kubeconfig.as_bytes(), &mut Vec::new()).unwrap();
        let files = Files(vec![Located { entry, path: PathBuf::new() }]);

        assert_eq!(files.siblings("a"), ["b"]);
        assert!(files.siblings("e").is_empty() && files.siblings("missing").is_empty());
    }

    #[test]
    fn missing_entries_are_named() {
        for (context, expected) in [("x", "no context \"x\""), ("d", "no cluster \"b\"")] {
            let error = files().select(Some(context)).err().unwrap().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
