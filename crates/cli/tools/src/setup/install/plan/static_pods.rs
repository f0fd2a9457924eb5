//! The files of a machine whose servers are kubeadm's static Pods.

use super::Plan;
use crate::setup::changes::Readers;
use crate::setup::install::machine::Facts;
use crate::setup::install::patches::{self, SETTINGS_ANNOTATION};
use crate::setup::install::places::Places;
use crate::setup::install::static_pod::{APISERVER_POD, StaticPod};
use crate::setup::layout::{
    AUTHORITIES, CA, JOIN_KUBECONFIG, KUBEADM_INIT, KUBEADM_JOIN, KUBELET_CLIENT, PATCHES, STORAGE_CA,
    STORAGE_CLIENT,
};
use pintle_command::failure::{Failure, failed};
use pintle_command::kubeconfig;
use pintle_schema::yaml;

impl Plan<'_> {
    pub(super) fn add_static_pods(&mut self, image: &str, facts: &Facts) -> Result<(), Failure> {
        let Plan { bundle, places, .. } = *self;
        for pair in AUTHORITIES {
            self.add_permanent_key(&pair.key())?;
        }
        // For the archiver and `pintle ctl`.
        self.add_certificate(STORAGE_CLIENT)?;
        let authority = STORAGE_CA.certificate();
        self.changes.set(
            Places::own(places.root, &authority),
            &bundle.files[&authority],
            Readers::Everybody,
        )?;

        for (name, text) in patches::of(bundle, image, facts.memory_bytes)? {
            self.changes.set(places.absolute(PATCHES).join(name), &text, Readers::Owner)?;
        }

        let path = places.manifest(APISERVER_POD);
        let Some(mut pod) = StaticPod::read(&path)? else { return self.add_kubeadm_configurations(facts) };
        let before = pod.text();
        let flags = self.merged(pod.flags(), &path)?;
        pod.set_flags(&flags);
        pod.annotate(SETTINGS_ANNOTATION, &bundle.digest_of_files_read_once());
        if pod.text() != before {
            self.changes.set(path, &pod.text(), Readers::Owner)?;
        }
        self.changes.remove(places.of(JOIN_KUBECONFIG));
        Ok(())
    }

    /// For a machine on which kubeadm has not run yet.
    fn add_kubeadm_configurations(&mut self, facts: &Facts) -> Result<(), Failure> {
        let Plan { bundle, places, .. } = *self;
        let release = (facts.kubeadm_release)()?;
        if !release.starts_with(&format!("v{}.", bundle.kubernetes_version)) {
            return Err(Failure::with_help(
                format!(
                    "the bundle is for Kubernetes {}, but kubeadm is {release}",
                    bundle.kubernetes_version
                ),
                "install that version of kubeadm. For a new cluster, you can also begin a new directory with --kubernetes-version",
            ));
        }
        let init = format!("kubernetesVersion: {release}\n{}", bundle.files[KUBEADM_INIT]);
        self.changes.set(places.of(KUBEADM_INIT), &init, Readers::Owner)?;
        self.changes.set(places.of(KUBEADM_JOIN), &bundle.files[KUBEADM_JOIN], Readers::Owner)?;

        let configuration = yaml::first_document(init.as_bytes()).map_err(failed)?.parsed.value;
        let servers = [("pintle".to_owned(), configuration.text_at(&["controlPlaneEndpoint"]))];
        let [authority, certificate, key] =
            [CA.certificate(), KUBELET_CLIENT.certificate(), KUBELET_CLIENT.key()]
                .map(|name| bundle.files[&name].as_bytes());
        let text = kubeconfig::text(&servers, authority, "join", certificate, key);
        self.changes.set(places.of(JOIN_KUBECONFIG), &text, Readers::Owner)
    }
}
