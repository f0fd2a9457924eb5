//! What a platform team does with its CRDs, step by step. Failed requests are counted. Only informers send one
//! again, as those of client-go do.

use super::PATH;
use super::definitions::Definitions;
use crate::client::{Client, Pool, collect, drain, in_time};
use crate::encoding::Encoding::Json;
use crate::failure::Failure;
use crate::listing::{InitialEvents, Listing};
use crate::manifests::set;
use crate::measure::Meter;
use crate::progress::for_each;
use crate::retry::retry;
use hyper::body::Incoming;
use pintle_meta::{Object, Value};
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Interval between two polls of a CRD that is not established yet.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Time limit for a CRD to be established.
const ESTABLISHED_TIMEOUT: Duration = Duration::from_secs(60);
/// Fewer than the streams that any server allows.
const INFORMERS_PER_CONNECTION: usize = 90;

/// The clients of all phases, and the recorder of their requests.
pub(super) struct Phases<'a> {
    pub(super) endpoints: &'a [ApiEndpoint],
    pub(super) pool: Pool,
    pub(super) clients: usize,
    pub(super) meter: &'a Meter,
}

/// A resource whose CRD is established.
pub(super) struct Installed {
    api_version: String,
    kind: String,
    plural: String,
    is_namespaced: bool,
}

/// Open watches.
pub(super) struct Informers(Vec<(Listing, Incoming)>);

impl Informers {
    pub(super) fn plain_lists(&self) -> usize {
        self.0.iter().filter(|(listing, _)| *listing == Listing::Plain).count()
    }
}

impl Phases<'_> {
    /// Creates the CRDs, and waits until each is established. Returns those that the server has accepted.
    pub(super) async fn install(
        &self,
        definitions: &Definitions,
        count: usize,
    ) -> Result<Vec<Installed>, Failure> {
        let install = async |number| {
            let installed = self.install_one(self.pool.client(number), &definitions.crd(number)).await;
            Ok(installed.inspect_err(|failure| self.meter.note(failure)).ok())
        };
        let installed = for_each(count, self.clients, "CRDs", install).await?;
        Ok(installed.into_iter().flatten().collect())
    }

    async fn install_one(&self, mut client: Client, crd: &Value) -> Result<Installed, Failure> {
        let create = Json.create(PATH, crd)?;
        let sent_at = Instant::now();
        let bytes = client.must(&create).await?.len();

        let get = Json.get(format!("{PATH}/{}", crd.name()));
        while !is_established(&client.fetch(&get).await?) {
            if sent_at.elapsed() > ESTABLISHED_TIMEOUT {
                return Err(Failure::Server(format!(
                    "a CRD was not established within {ESTABLISHED_TIMEOUT:?}"
                )));
            }
            sleep(POLL_INTERVAL).await;
        }

        self.meter.took(sent_at.elapsed(), bytes);
        Ok(Installed::new(&crd["spec"]))
    }

    /// Creates `object` in each of the resources.
    pub(super) async fn create_objects(
        &self,
        resources: &[Installed],
        namespace: &str,
        object: &Value,
    ) -> Result<(), Failure> {
        let create = async |number: usize| {
            let resource = &resources[number];
            let mut object = object.clone();
            set(&mut object, &["apiVersion"], resource.api_version.as_str());
            set(&mut object, &["kind"], resource.kind.as_str());
            self.send(number, &Json.create(resource.collection(Some(namespace)), &object)?).await
        };
        for_each(resources.len(), self.clients, "objects", create).await.map(drop)
    }

    /// Reads the index of OpenAPI v3, and each document in it.
    pub(super) async fn read_openapi_v3(&self, resources: &[Installed]) -> Result<(), Failure> {
        // kube-apiserver publishes a group some time after its CRDs are established.
        let index = retry(async || {
            let index = self.pool.client(0).fetch(&Json.get("/openapi/v3")).await?;
            let is_missing = |resource: &&Installed| {
                index["paths"].get(&format!("apis/{}", resource.api_version)).is_none()
            };
            match resources.iter().find(is_missing) {
                Some(missing) => Err(Failure::Server(format!("/openapi/v3 lacks {}", missing.api_version))),
                None => Ok(index),
            }
        })
        .await?;

        let documents = index["paths"].as_map().into_iter().flat_map(|paths| paths.iter());
        let urls: Vec<&str> =
            documents.map(|(_, document)| document.text_at(&["serverRelativeURL"])).collect();
        let read = async |number: usize| self.send(number, &Json.get(urls[number])).await;
        for_each(urls.len(), self.clients, "OpenAPI documents", read).await.map(drop)
    }

    pub(super) async fn read_openapi_v2(&self) -> Result<(), Failure> {
        self.send(0, &Json.get("/openapi/v2")).await
    }

    /// Starts an informer for each resource, all at once, as a garbage collector does.
    pub(super) async fn start_informers(&self, resources: &[Installed]) -> Result<Informers, Failure> {
        let pool = Pool::spread(self.endpoints, resources.len().div_ceil(INFORMERS_PER_CONNECTION)).await?;
        let start = async |number: usize| {
            let sent_at = Instant::now();
            let started =
                start_any_informer(&mut pool.client(number), &resources[number].collection(None)).await;
            let (bytes, informer) = match started {
                Ok((bytes, listing, watch)) => (Ok(bytes), Some((listing, watch))),
                Err(failure) => (Err(failure), None),
            };
            self.meter.record(sent_at, bytes);
            Ok(informer)
        };

        let informers = for_each(resources.len(), resources.len().max(1), "informers", start).await?;
        Ok(Informers(informers.into_iter().flatten().collect()))
    }

    /// Sends a request, and records it. The response is not kept, because one may have hundreds of megabytes.
    async fn send(&self, client: usize, call: &Call) -> Result<(), Failure> {
        let sent_at = Instant::now();
        let bytes = async { drain(self.pool.client(client).must_open(call).await?).await };
        self.meter.record(sent_at, bytes.await);
        Ok(())
    }
}

/// A server may serve no streaming list, as kube-apiserver on an old etcd. An informer then lists, and watches from there.
/// Returns the size of the objects, how they were read, and the watch.
///
/// Upstream: cache.Reflector.ListAndWatchWithContext
async fn start_any_informer(
    client: &mut Client,
    collection: &str,
) -> Result<(usize, Listing, Incoming), Failure> {
    let list = Json.get(collection);
    let mut stream = client.open_despite_throttling(&Listing::Streaming.call(list.clone())).await;
    if let Ok(watch) = &mut stream
        && let InitialEvents::Complete { bytes } = in_time(InitialEvents::read(watch)).await?
    {
        return Ok((bytes, Listing::Streaming, stream?));
    }
    match stream {
        Ok(_) | Err(Failure::Rejected { .. }) => {}
        Err(failure) => return Err(failure),
    }

    let items = collect(client.open_despite_throttling(&list).await?).await?;
    let watch =
        format!("{collection}?watch=true&resourceVersion={}", Json.decode(&items)?.resource_version());
    Ok((items.len(), Listing::Plain, client.open_despite_throttling(&Json.get(watch)).await?))
}

impl Installed {
    /// Objects are written and read in the version in which they are stored.
    fn new(spec: &Value) -> Installed {
        let stored =
            spec.items_at(&["versions"]).iter().find(|version| version["storage"] == Value::Bool(true));
        let version = stored.expect("the server has accepted the CRD").text_at(&["name"]);
        Installed {
            api_version: format!("{}/{version}", spec.text_at(&["group"])),
            kind: spec.text_at(&["names", "kind"]).to_owned(),
            plural: spec.text_at(&["names", "plural"]).to_owned(),
            is_namespaced: spec.text_at(&["scope"]) == "Namespaced",
        }
    }

    /// Path of the objects in a namespace, or in all.
    fn collection(&self, namespace: Option<&str>) -> String {
        let Installed { api_version, plural, .. } = self;
        match namespace {
            Some(namespace) if self.is_namespaced => {
                format!("/apis/{api_version}/namespaces/{namespace}/{plural}")
            }
            _ => format!("/apis/{api_version}/{plural}"),
        }
    }
}

fn is_established(crd: &Value) -> bool {
    crd.items_at(&["status", "conditions"]).iter().any(|condition| {
        condition.text_at(&["type"]) == "Established" && condition.text_at(&["status"]) == "True"
    })
}
