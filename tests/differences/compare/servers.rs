//! Starts kube-apiserver, and Pintle as the same Kubernetes version, with kubeadm's certificates, on one storage member
//! with a prefix for each.

use super::client::Client;
use super::difference::Known;
use super::pair::Pair;
use super::response::Masks;
use crate::args::Args;
use crate::case::{Case, JSON, Step};
use crate::{Fallible, data};
use pintle_meta::{KubernetesVersion, Value};
use pintle_testkit::process::Process;
use pintle_tests::Implementation::{Pintle, Stock};
use pintle_tests::{ControlPlane, ControlPlaneServer, newly_built_pintle};
use std::cell::Cell;
use std::path::PathBuf;

/// Generated webhook configurations are stored, but no server may call the addresses in them.
const NO_WEBHOOKS: &str = "--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook";

const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// Both servers; killed on drop, in the order of the fields.
pub(crate) struct Servers {
    /// Version of kube-apiserver, such as `1.34`.
    pub(crate) version: String,
    pub(super) masks: Masks,
    pub(super) known: Known,
    /// Number of runs so far, from which each takes its name.
    pub(super) runs: Cell<u32>,
    upstream: ControlPlaneServer,
    pintle: ControlPlaneServer,
    _storage: Process,
    plane: ControlPlane,
}

impl Servers {
    /// Starts the servers, and creates the objects of data/setup.yaml in both.
    pub(crate) async fn start(args: &Args) -> Fallible<Servers> {
        if !ControlPlane::is_installed() {
            let message = "Kubernetes' programs are missing; see docs/internals/testing.md#with-real-peers";
            return Err(message.into());
        }

        let masks = Masks::read()?;
        let setup = Step::all_in(&data::document(&data::path("setup.yaml"))?);

        let mut plane = ControlPlane::new().await;
        plane.pintle =
            Some(absolute(args.pintle.as_ref())?.unwrap_or_else(|| newly_built_pintle().to_owned()));
        plane.kube_apiserver = absolute(args.kube_apiserver.as_ref())?;
        let version = plane.kube_apiserver_version().await;
        if let Err(error) = KubernetesVersion::parse_served(&version) {
            return Err(format!("Pintle can't act as kube-apiserver {version}: {error}").into());
        }
        let known = Known::read(&version, args.later_gates)?;
        let storage = plane.start_storage(Pintle).await;

        let gates = feature_gates(&version)?;
        let mut upstream_flags = vec![NO_WEBHOOKS];
        if args.later_gates {
            upstream_flags.push(&gates);
        }

        let emulation = format!("--emulated-version={version}");
        let mut pintle_flags = upstream_flags.clone();
        pintle_flags.extend(["--etcd-prefix=/pintle", emulation.as_str()]);
        pintle_flags.extend(args.pintle_flag.iter().map(String::as_str));
        let (mut upstream, mut pintle) = tokio::join!(
            plane.start_apiserver(Stock, &upstream_flags),
            plane.start_apiserver(Pintle, &pintle_flags)
        );

        for step in setup {
            let body = crate::tree::json(&step.body);
            upstream.ok(&step.method, &step.path, &body).await;
            pintle.ok(&step.method, &step.path, &body).await;
        }

        Ok(Servers {
            known,
            version,
            masks,
            runs: Cell::new(0),
            upstream: upstream.server,
            pintle: pintle.server,
            _storage: storage,
            plane,
        })
    }

    /// Opens a connection to each server.
    pub(crate) async fn connect(&self) -> Fallible<Pair<'_>> {
        let upstream = self.client(&self.upstream).await?;
        let pintle = self.client(&self.pintle).await?;
        Ok(Pair { servers: self, upstream, pintle })
    }

    /// OpenAPI v2 document of kube-apiserver.
    pub(crate) async fn openapi(&self) -> Fallible<Value> {
        self.upstream_document("/openapi/v2").await
    }

    /// One case for each document of discovery, and for each kind of the default roles and their bindings.
    pub(crate) async fn default_cases(&self) -> Fallible<Vec<Case>> {
        let mut discovery = Vec::from(["/api", "/apis"].map(|path| Step::get(AGGREGATED, path)));
        discovery.extend(["/api", "/api/v1", "/apis"].map(|path| Step::get(JSON, path)));

        let groups = self.upstream_document("/apis").await?;
        for group in groups.items_at(&["groups"]) {
            let versions =
                group.items_at(&["versions"]).iter().map(|version| version.text_at(&["groupVersion"]));
            let paths = versions.chain([group.text_at(&["name"])]);
            discovery.extend(paths.map(|path| Step::get(JSON, format!("/apis/{path}"))));
        }

        let roles = ["clusterroles", "clusterrolebindings", "roles", "rolebindings"].map(|plural| {
            let selector = "labelSelector=kubernetes.io/bootstrapping=rbac-defaults";
            Step::get(JSON, format!("/apis/rbac.authorization.k8s.io/v1/{plural}?{selector}"))
        });

        let case = |origin: &str, step: Step| Case { origin: origin.to_owned(), steps: vec![step] };
        let mut cases: Vec<Case> = discovery.into_iter().map(|step| case("discovery", step)).collect();
        cases.extend(roles.map(|step| case("roles", step)));
        Ok(cases)
    }

    async fn upstream_document(&self, path: &str) -> Fallible<Value> {
        let mut client = self.client(&self.upstream).await?;
        let reply = client.request(&Step::get(JSON, path)).await;
        if reply.status != 200 {
            return Err(format!("GET {path}: {} {}", reply.status, reply.text).into());
        }
        Ok(reply.document())
    }

    async fn client(&self, server: &ControlPlaneServer) -> Fallible<Client> {
        Ok(Client::new(self.plane.connect_to_apiserver(server.address, None).await?))
    }
}

/// Flag that turns on the features which this version has, and which are on by default in 1.36.
fn feature_gates(version: &str) -> Fallible<String> {
    let rows = data::table("feature-gates.txt")?;
    let gates =
        rows.iter().filter(|[listed, ..]| listed == version).map(|[_, gate, _]| format!("{gate}=true"));
    Ok(format!("--feature-gates={}", gates.collect::<Vec<_>>().join(",")))
}

/// The servers run in another directory.
fn absolute(program: Option<&PathBuf>) -> Fallible<Option<PathBuf>> {
    let Some(program) = program else { return Ok(None) };
    Ok(Some(program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?))
}
