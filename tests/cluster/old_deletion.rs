//! A deletion that storage has compacted, so that only the history of the members can undo it.

use crate::host::Host;
use crate::progress::step;

pub(crate) struct OldDeletion<'a> {
    host: &'a Host,
    /// Sets the kubeconfig of a script.
    prelude: String,
}

impl<'a> OldDeletion<'a> {
    /// `ctl` is the command `pintle ctl`, with all that it needs to reach a member from `host`.
    pub(crate) async fn cause(host: &'a Host, kubeconfig: &str, ctl: &str) -> OldDeletion<'a> {
        step("Deleting a namespace, and compacting the storage");
        let prelude = format!("export KUBECONFIG={kubeconfig}");
        let run = async |script: &str| host.run(&format!("{prelude}\n{script}")).await;
        run("kubectl create namespace lost").await;
        run("kubectl create secret generic key --namespace lost --from-literal value=kept").await;
        run("kubectl delete namespace lost --timeout 4m").await;

        let revision =
            run("kubectl create configmap after-deletion --output jsonpath={.metadata.resourceVersion}")
                .await;
        host.run(&format!("{ctl} compaction --physical {revision}")).await;
        // A member writes its history every two seconds. API servers compact only what is minutes old.
        host.until(&format!("{prelude}\npintle history -n lost --deleted | grep 'namespaces/lost deleted'"))
            .await;
        OldDeletion { host, prelude }
    }

    pub(crate) async fn undo(self) {
        step("Undeleting that namespace");
        let OldDeletion { host, prelude } = self;
        host.until(&format!("{prelude}\npintle undelete namespace/lost")).await;
        host.run(&format!("{prelude}\npintle undelete namespace/lost --apply")).await;

        let read =
            "kubectl get secret key --namespace lost --output jsonpath={.data.value} | base64 --decode";
        assert_eq!(host.run(&format!("{prelude}\n{read}")).await, "kept");
    }
}
