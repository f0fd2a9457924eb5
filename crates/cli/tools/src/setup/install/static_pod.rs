//! The manifest of one of kubeadm's static Pods. The kubelet restarts the Pod when the file changes.

use crate::setup::changes::read;
use crate::setup::flags::Flags;
use pintle_command::failure::Failure;
use pintle_meta::Value;
use pintle_schema::yaml;
use std::path::Path;

pub(in crate::setup) const APISERVER_POD: &str = "kube-apiserver";
pub(in crate::setup) const MEMBER_POD: &str = "etcd";

/// A manifest or a strategic patch. Its first container is the component.
pub(in crate::setup) struct StaticPod(pub(in crate::setup) Value);

impl StaticPod {
    /// `None` if the file does not exist.
    pub(in crate::setup) fn read(path: &Path) -> Result<Option<StaticPod>, Failure> {
        let invalid =
            || Failure::with_help(format!("{} is no manifest of a Pod", path.display()), "correct it");
        read(path)?.map(|text| StaticPod::parse(&text).ok_or_else(invalid)).transpose()
    }

    pub(super) fn parse(text: &str) -> Option<StaticPod> {
        let mut pod = yaml::parse(text.as_bytes()).ok()?.value;
        pod.items_at(&["spec", "containers"]).first()?.as_map()?;
        let annotations = pod.entry_at(&["metadata", "annotations"])?;
        if annotations.as_map().is_none() {
            *annotations = Value::map();
        }
        Some(StaticPod(pod))
    }

    pub(super) fn flags(&self) -> Flags {
        Flags::of_words(self.0.items_at(&["spec", "containers"])[0].texts_at(&["command"]).skip(1))
    }

    pub(super) fn set_flags(&mut self, flags: &Flags) {
        let words = [APISERVER_POD].into_iter().chain(flags.0.iter().map(String::as_str));
        self.set_in_container(&["command"], words.map(Value::from).collect());
    }

    /// Only for paths that are new, or lead through mappings.
    pub(super) fn set_in_container(&mut self, path: &[&str], value: Value) {
        let containers = self.0.entry_at(&["spec", "containers"]).and_then(Value::as_list_mut);
        let container = &mut containers.expect("`parse` has seen a container").make_mut()[0];
        *container.entry_at(path).expect("the path leads through mappings") = value;
    }

    pub(in crate::setup) fn annotate(&mut self, name: &str, value: &str) {
        *self.0.entry_at(&["metadata", "annotations", name]).expect("`parse` has seen a mapping") =
            value.into();
    }

    pub(in crate::setup) fn text(&self) -> String {
        String::from_utf8_lossy(&yaml::emit(&self.0)).into_owned()
    }
}
