//! Reads history for `pintle history`, `undelete` and `revert`: from an API server, or with `--archive` directly.

mod advice;
mod moment;
mod notes;

pub(crate) use advice::{Advice, object_arguments, shell_word};
pub(crate) use moment::Moment;
pub(crate) use notes::Notes;

use crate::api_client::{ApiClient, ApiError, InvalidSegment, KubeconfigArgs, segment};
use crate::archive_key::ArchiveKeyArgs;
use crate::discovery::Discovery;
use crate::manifests::Manifest;
use clap::Args;
use http::{Request, StatusCode};
use moment::Clock;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pintle_archive::Archive;
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{printable, spinner};
use pintle_encryption::Encryption;
use pintle_history::{ArchivedHistory, Decoder};
use pintle_meta::value::parse;
use pintle_meta::{KubernetesVersion, Object, Value};
use pintle_reports::history::{DeletedReport, Gap, When};
use serde::de::DeserializeOwned;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Requests for one page while the server is busy.
const ATTEMPTS_MAX: usize = 15;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Longest wait for an archiver to write the current revision of the cluster.
const CATCH_UP_MAX: Duration = Duration::from_secs(15);
/// What stays readable in the audit log.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');
pub(crate) const ARCHIVE_HEADING: &str = "Read stored objects directly, as with kube-apiserver";
/// The group of the flags that name stored objects, of which a command takes one.
pub(crate) const STORED_OBJECTS: &str = "stored-objects";
const DEFAULT_PREFIX: &str = "/registry";

/// Flags that choose the cluster, the namespace, and where history is read.
#[derive(Debug, Args)]
pub(crate) struct SourceArgs {
    /// Namespace; that of the context if not set
    #[arg(short, long, value_name = "NAME")]
    pub(crate) namespace: Option<String>,
    #[command(flatten)]
    kubeconfig: KubeconfigArgs,
    /// Directory of the cluster's archive, or s3://BUCKET/PREFIX with the variables AWS_*
    #[arg(long, value_name = "URL", group = STORED_OBJECTS, help_heading = ARCHIVE_HEADING)]
    archive: Option<String>,
    /// The file of that name of the API servers, if they encrypt at rest
    #[arg(long, value_name = "FILE", requires = STORED_OBJECTS, help_heading = ARCHIVE_HEADING)]
    encryption_provider_config: Option<PathBuf>,
    /// The flag of that name of the API servers, or the name of a tenant [default: /registry, or the only one in --from]
    #[arg(long, visible_alias = "prefix", value_name = "PREFIX", help_heading = ARCHIVE_HEADING)]
    pub(crate) etcd_prefix: Option<String>,
    #[command(flatten, next_help_heading = ARCHIVE_HEADING)]
    pub(crate) key: ArchiveKeyArgs,
}

impl SourceArgs {
    fn advice(&self) -> Advice {
        let mut advice = Advice::new(self.kubeconfig.given());
        let text = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        for (flag, value) in [
            ("--archive", self.archive.clone()),
            ("--archive-key-file", text(&self.key.archive_key_file)),
            ("--encryption-provider-config", text(&self.encryption_provider_config)),
            ("--etcd-prefix", self.etcd_prefix.clone()),
        ] {
            if let Some(value) = value {
                advice.add_source_flag(flag, &value);
            }
        }
        advice
    }
}

/// Parameters of a request.
pub(crate) type Parameters = Vec<(&'static str, String)>;

/// Whether a command can work with an archive alone.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Needs {
    Cluster,
    OnlyHistory,
}

pub(crate) struct HistoryClient {
    /// `None` only for [`Needs::OnlyHistory`] with an archive.
    pub(crate) api: Option<ApiClient>,
    archive: Option<ArchivedHistory>,
    pub(crate) discovery: Discovery,
    pub(crate) namespace: String,
    /// Whether the server can store the status of a custom object with its create.
    pub(crate) is_pintle: bool,
    pub(crate) advice: Advice,
    /// The server's version of Kubernetes.
    version: KubernetesVersion,
    /// `None` if the server has not told its time.
    clock: Option<Clock>,
}

impl HistoryClient {
    pub(crate) async fn connect(
        args: &SourceArgs,
        needs: Needs,
        notes: &mut Notes,
    ) -> Result<HistoryClient, Failure> {
        let mut client = HistoryClient {
            api: None,
            archive: None,
            discovery: Discovery::default(),
            namespace: String::new(),
            is_pintle: true,
            advice: args.advice(),
            version: KubernetesVersion::DEFAULT,
            clock: None,
        };
        match client.connect_to_cluster(args).await {
            Ok(()) => {}
            Err(failure) if needs == Needs::OnlyHistory && args.archive.is_some() => {
                let problem = failure.to_string();
                let problem = problem.lines().next().unwrap_or_default();
                notes.add_omission(format!(
                    "The cluster was not asked, so the archive may lack its last changes, and ages count from the \
                     clock of this machine: {problem}"
                ));
                client.discovery = Discovery::built_in();
                client.clock = Some(Clock::local());
            }
            Err(failure) => return Err(failure),
        }

        let of_context = client.api.as_ref().map_or("default", ApiClient::namespace);
        client.namespace = args.namespace.as_deref().unwrap_or(of_context).to_owned();
        if let Some(url) = &args.archive {
            client.open_archive(url, args).await?;
            client.check_archive(notes).await?;

            if let Some(damage) = client.archive.as_ref().and_then(ArchivedHistory::damaged_end) {
                notes.add_omission(format!("The last changes are lost: {damage}."));
            }
        }
        Ok(client)
    }

    /// The clock is read first, so that an age counts from the start of the command.
    async fn connect_to_cluster(&mut self, args: &SourceArgs) -> Result<(), Failure> {
        let api = ApiClient::new(&args.kubeconfig).map_err(failed)?;
        let request = Request::get("/version").body(bytes::Bytes::new()).map_err(failed)?;
        let response = api.send(request).await.map_err(with_help)?;
        self.clock = Clock::of_server(response.headers());
        if !response.status().is_success() {
            return Err(with_help(ApiError::of_response(&response)));
        }

        let reported = parse(response.body()).map_err(|error| with_help(api.failed(error)))?;
        if let Ok(minor) = reported.text_at(&["minor"]).trim_end_matches('+').parse::<u8>() {
            let known = minor.clamp(KubernetesVersion::OLDEST.minor(), KubernetesVersion::NEWEST.minor());
            self.version = KubernetesVersion::new(known);
        }
        self.is_pintle = reported.text_at(&["gitVersion"]).ends_with("+pintle");

        self.discovery = Discovery::read(&api).await.map_err(with_help)?;
        self.api = Some(api);
        Ok(())
    }

    /// What a typed moment means by the clock of the server.
    pub(crate) fn resolve(&self, moment: &Moment) -> Result<When, Failure> {
        moment.resolve(self.clock)
    }

    /// Fails if a time without a date is probably not the one that the user means.
    pub(crate) fn check_for_writing(&self, moment: &Moment) -> Result<(), Failure> {
        moment.check_for_writing(self.clock)
    }

    /// Decodes the stored values below a prefix, which has slashes at both ends, as the server would.
    pub(crate) async fn decoder(&self, args: &SourceArgs, prefix: String) -> Result<Decoder, Failure> {
        let encryption = Encryption::for_reading(args.encryption_provider_config.clone(), &prefix).await;
        Ok(Decoder::new(prefix, encryption.map_err(failed)?, self.version))
    }

    async fn open_archive(&mut self, url: &str, args: &SourceArgs) -> Result<(), Failure> {
        let prefix = args.etcd_prefix.as_deref().unwrap_or(DEFAULT_PREFIX);
        let decoder =
            self.decoder(args, format!("/{}/", prefix.trim_matches('/')).replace("//", "/")).await?;
        let archive = Archive::open(url, args.key.keys()?).map_err(failed)?;
        self.archive = Some(ArchivedHistory::open(archive, decoder).await.map_err(failed)?);
        Ok(())
    }

    /// Makes sure that the archive is that of this cluster, and waits until it has the current revision.
    async fn check_archive(&mut self, notes: &mut Notes) -> Result<(), Failure> {
        let Some(api) = &self.api else { return Ok(()) };
        let list = match get(api, "/api/v1/namespaces?fieldSelector=metadata.name%3Dkube-system").await {
            Err(ApiError::Status { code: StatusCode::FORBIDDEN, .. }) => {
                let note = "You may not list namespaces, so it is unknown whether the archive is current, and that of \
                            this cluster.";
                notes.add_omission(note);
                return Ok(());
            }
            other => other.map_err(with_help)?.unwrap_or_default(),
        };

        let live_uid = list.items_at(&["items"]).first().map(Object::uid);
        let revision: u64 = list.resource_version().parse().unwrap_or_default();
        let deadline = Instant::now() + CATCH_UP_MAX;
        let archive = self.archive.as_mut().expect("the archive was just opened");
        while archive.last_revision() < revision && Instant::now() < deadline {
            sleep(RETRY_INTERVAL / 2).await;
            archive.refresh().await.map_err(|status| failed(status.message))?;
        }

        let last = archive.last_revision();
        if last < revision {
            let text = format!(
                "The archive ends at revision {last}, and the cluster is at {revision}. Is its archiver running?"
            );
            notes.add_gap(Gap { text, after_revision: last, after_time: archive.end(), ends_at: None });
        }

        let help = "check --archive, --etcd-prefix and the context of the kubeconfig";
        let parameters = [("view", "object"), ("resource", "namespaces"), ("name", "kube-system")];
        let archived =
            self.page::<DeletedReport>(&parameters.map(|(name, value)| (name, value.to_owned())), None).await;
        let archived = archived.map_err(|failure| Failure::with_help(failure, help))?;
        let archived = archived.objects.first().and_then(|object| parse(object.json.as_bytes()).ok());
        if archived.as_ref().map(Object::uid) != live_uid {
            return Err(Failure::with_help(
                "the archive is that of another cluster: kube-system has another UID",
                help,
            ));
        }
        Ok(())
    }

    /// The parameters for the arguments `RESOURCE/NAME` or `RESOURCE NAME`.
    pub(crate) fn object(&self, words: &[String]) -> Result<NamedObject, Failure> {
        let text = words.join("/");
        let Some((resource, name)) = text.split_once('/') else {
            return Err(Failure::with_help(format!("{text:?} has no name"), "name one object: deploy/web"));
        };
        if name.contains('/') {
            return Err(Failure::with_help(
                "this command takes one object",
                "name its namespace with -n to get several",
            ));
        }
        self.named(resource, name)
    }

    /// The objects of the arguments `RESOURCE/NAME...` or `RESOURCE NAME...`.
    pub(crate) fn objects(&self, words: &[String]) -> Result<Vec<NamedObject>, Failure> {
        match words {
            [resource, names @ ..] if !resource.contains('/') && !names.is_empty() => {
                names.iter().map(|name| self.named(resource, name)).collect()
            }
            _ => words.chunks(1).map(|word| self.object(word)).collect(),
        }
    }

    pub(crate) fn object_of_manifest(&self, manifest: &Manifest) -> Result<NamedObject, Failure> {
        let resource = self.discovery.of_manifest(manifest).map_err(failed)?;
        let namespace = match manifest.object.namespace() {
            _ if !resource.is_namespaced => "",
            "" => &self.namespace,
            namespace => namespace,
        };
        Ok(NamedObject {
            resource: resource.full_name(),
            namespace: namespace.to_owned(),
            name: manifest.object.name().to_owned(),
        })
    }

    /// `resource` is a name as kubectl takes it.
    pub(crate) fn named(&self, resource: &str, name: &str) -> Result<NamedObject, Failure> {
        let (resource, is_namespaced) = match self.discovery.named(resource) {
            Ok(found) => (found.full_name(), found.is_namespaced),
            // The group of a CRD has a dot.
            Err(_) if resource.matches('.').count() > 1 => (resource.to_owned(), true),
            Err(_) => {
                let help = "`kubectl api-resources` lists what it has; for a deleted CRD, use its whole name";
                return Err(Failure::with_help(format!("the server has no resource {resource:?}"), help));
            }
        };

        let namespace = if is_namespaced { self.namespace.clone() } else { String::new() };
        Ok(NamedObject { resource, namespace, name: name.to_owned() })
    }

    /// The first page of a report, or the one that `next` names.
    pub(crate) async fn page<T: DeserializeOwned>(
        &self,
        parameters: &[(&'static str, String)],
        next: Option<String>,
    ) -> Result<T, Failure> {
        let continued = next.map(|token| ("continue", token));
        let pairs = parameters.iter().chain(&continued);
        let pairs: Vec<String> =
            pairs.map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, ESCAPED))).collect();
        let query = pairs.join("&");

        let _spinner = spinner("reading history");
        let body = match (&self.archive, &self.api) {
            (Some(archive), _) => {
                archive.report(&query).await.map_err(|status| failed(printable(&status.message)))?.into()
            }
            (None, Some(api)) => get_page(api, &query).await.map_err(with_help)?,
            (None, None) => unreachable!("without an archive, connecting needs a cluster"),
        };

        // The error may quote the value of a Secret.
        serde_json::from_slice(&body).map_err(|_| {
            Failure::with_help("the response of /debug/history is invalid", "use the release of the server")
        })
    }
}

/// An object as history names it.
pub(crate) struct NamedObject {
    /// Such as `deployments.apps`.
    pub(crate) resource: String,
    /// Empty for a cluster-scoped object.
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl NamedObject {
    pub(crate) fn parameters(&self) -> Parameters {
        vec![
            ("resource", self.resource.clone()),
            ("namespace", self.namespace.clone()),
            ("name", self.name.clone()),
        ]
    }
}

async fn get_page(api: &ApiClient, query: &str) -> Result<bytes::Bytes, ApiError> {
    let path = format!("/debug/history?{query}");
    let mut response = api.get(&path).await;
    for _ in 1..ATTEMPTS_MAX {
        if !matches!(response, Err(ApiError::Status { code: StatusCode::TOO_MANY_REQUESTS, .. })) {
            break;
        }
        sleep(RETRY_INTERVAL).await;
        response = api.get(&path).await;
    }
    response
}

/// The parameter `since` for a moment.
pub(crate) fn since(when: When) -> (&'static str, String) {
    match when {
        When::Time(time) => ("since", time.0.to_string()),
        When::Revision(revision) => ("sinceRevision", revision.to_string()),
    }
}

/// The parameter `at` for a moment.
pub(crate) fn at(when: When) -> (&'static str, String) {
    match when {
        When::Time(time) => ("at", time.0.to_string()),
        When::Revision(revision) => ("atRevision", revision.to_string()),
    }
}

/// Path of the objects of a resource. `namespace` is empty for a cluster-scoped one.
pub(crate) fn collection_path(
    api_version: &str,
    namespace: &str,
    plural: &str,
) -> Result<String, InvalidSegment> {
    let root = match api_version.split_once('/') {
        Some((group, version)) => format!("/apis/{}/{}", segment(group)?, segment(version)?),
        None => format!("/api/{}", segment(api_version)?),
    };

    if namespace.is_empty() {
        return Ok(format!("{root}/{}", segment(plural)?));
    }
    Ok(format!("{root}/namespaces/{}/{}", segment(namespace)?, segment(plural)?))
}

/// `None` if the object does not exist.
pub(crate) async fn get(api: &ApiClient, path: &str) -> Result<Option<Value>, ApiError> {
    match api.get(path).await {
        Ok(body) => parse(&body).map(Some).map_err(|error| api.failed(error)),
        Err(ApiError::Status { code: StatusCode::NOT_FOUND, .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

fn with_help(error: ApiError) -> Failure {
    let help = match &error {
        ApiError::Endpoint(_) => return failed(error),
        ApiError::Request { .. } => "check that the API server runs, or name another one with --server",
        ApiError::Status { code, .. } => match *code {
            StatusCode::UNAUTHORIZED => "check the credentials in the kubeconfig",
            StatusCode::FORBIDDEN => {
                "you need the verb get on the non-resource URL /debug/history, and on the object"
            }
            StatusCode::NOT_FOUND => {
                "this server keeps no history; name the archive of its etcd with --archive, or undelete --from a snapshot"
            }
            StatusCode::GONE => "check the name and --namespace; `pintle history` lists recent deletions",
            StatusCode::BAD_REQUEST => "correct the arguments",
            _ => "try again; the log of the API server and `pintle ctl archive verify` tell more",
        },
    };
    Failure::with_help(error, help)
}
