//! What the kubelet and the container runtime add to a command: variables, and files of the node.

use crate::flags::variables::Environment;
use pintle_meta::Value;
use std::collections::BTreeMap;

/// Environment variables of a container. The value is `None` if only the kubelet knows it.
pub(super) struct Variables(BTreeMap<String, Option<String>>);

impl Variables {
    /// `outside` has the values of variables with `valueFrom`.
    pub(super) fn of(container: &Value, outside: &dyn Fn(&str) -> Option<String>) -> Variables {
        let mut variables = Variables(BTreeMap::new());
        for variable in container.items_at(&["env"]) {
            let name = variable.text_at(&["name"]);
            let value = match variable.get("valueFrom") {
                Some(source) if !source.is_null() => outside(name),
                _ => variables.expand(variable.text_at(&["value"])).ok(),
            };
            variables.0.insert(name.to_owned(), value);
        }
        variables
    }

    /// Names and values of the variables whose values are known.
    pub(super) fn known(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().filter_map(|(name, value)| Some((name.as_str(), value.as_deref()?)))
    }

    pub(super) fn environment(&self) -> Environment {
        Environment::new(self.0.iter().map(|(name, value)| (name.as_str(), value.as_deref())))
    }

    /// Names of the variables whose values only the kubelet knows.
    pub(super) fn unknown(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, value)| value.is_none()).map(|(name, _)| name.as_str())
    }

    /// Replaces `$(NAME)` by the value of a variable, and `$$` by `$`. Names that the container lacks stay.
    ///
    /// Upstream: expansion.Expand
    ///
    /// # Errors
    /// If the value of a variable in the text is not known.
    pub(super) fn expand(&self, text: &str) -> Result<String, String> {
        let mut expanded = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            expanded.push_str(before);

            let reference = after.strip_prefix('(').and_then(|inner| inner.split_once(')'));
            let Some((name, following)) = reference else {
                expanded.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
                continue;
            };
            match self.0.get(name) {
                Some(Some(value)) => expanded.push_str(value),
                Some(None) => {
                    return Err(format!("only the kubelet knows $({name}); set {name} in the environment"));
                }
                None => expanded.push_str(&format!("$({name})")),
            }
            rest = following;
        }
        Ok(expanded + rest)
    }
}

/// `hostPath` volumes of a container, the longest mount path first.
pub(super) struct Mounts(Vec<Mount>);

/// Both paths are without a slash at their end.
struct Mount {
    in_container: String,
    on_node: String,
}

impl Mounts {
    pub(super) fn of(pod: &Value, container: &Value) -> Mounts {
        let volumes = pod.items_at(&["spec", "volumes"]);
        let mut mounts = Vec::new();
        for mount in container.items_at(&["volumeMounts"]) {
            let volume = volumes.iter().find(|volume| volume.get("name") == mount.get("name"));
            let Some(source) = volume.and_then(|volume| volume.get("hostPath")) else { continue };

            let directory = source.text_at(&["path"]).trim_end_matches('/');
            let on_node = format!("{directory}/{}", mount.text_at(&["subPath"]));
            mounts.push(Mount {
                in_container: mount.text_at(&["mountPath"]).trim_end_matches('/').to_owned(),
                on_node: on_node.trim_end_matches('/').to_owned(),
            });
        }

        mounts.sort_by_key(|mount| std::cmp::Reverse(mount.in_container.len()));
        Mounts(mounts)
    }

    /// Replaces the paths in an argument, which may be `--flag=PATH,PATH` or a `unix://` URL.
    pub(super) fn on_node(&self, argument: &str) -> String {
        let translate = |part: &str| {
            let scheme =
                ["unix://", "unixs://"].into_iter().find(|scheme| part.starts_with(scheme)).unwrap_or("");
            let path = &part[scheme.len()..];
            let translated = self.0.iter().find_map(|mount| mount.translate(path));
            format!("{scheme}{}", translated.as_deref().unwrap_or(path))
        };
        argument.split_inclusive(['=', ',']).map(translate).collect()
    }
}

impl Mount {
    fn translate(&self, path: &str) -> Option<String> {
        let rest = path.strip_prefix(&self.in_container)?;
        let is_below = path.starts_with('/') && (rest.is_empty() || rest.starts_with(['/', ',', ':']));
        if is_below { Some(format!("{}{rest}", self.on_node)) } else { None }
    }
}
