//! ImagePolicyWebhook: asks a webhook whether the images of a pod are allowed.

use crate::configuration_file::{PluginSettings, SettingsError};
use crate::{Attributes, CallResult, Finding, Lister, Operation, Rejection, Validates};
use aws_lc_rs::digest::{SHA256, digest};
use futures_util::FutureExt;
use pintle_meta::value::to_json;
use pintle_meta::{Map, Object, Value};
use pintle_sources::Sources;
use pintle_transport::{Kubeconfig, WebhookClient, WebhookRetry};
use pintle_watchcache::TtlCache;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const ANNOTATION_PREFIX: &str = "imagepolicywebhook.image-policy.k8s.io/";
/// Fields of the settings.
const FIELDS: [&str; 5] = ["kubeConfigFile", "allowTTL", "denyTTL", "retryBackoff", "defaultAllow"];
const TIMEOUT: Duration = Duration::from_secs(30);
const CACHE_SIZE: usize = 1024;
/// Maximum size of a response that is cached, in bytes.
const CACHED_MAX: usize = 16 * 1024;

/// Upstream: imagepolicy.Plugin
#[derive(Debug)]
pub(crate) struct ImagePolicyWebhook {
    backend: Arc<Backend>,
    /// Whether pods are allowed while the webhook fails.
    default_allow: bool,
}

#[derive(Debug)]
struct Backend {
    client: WebhookClient,
    backoff: WebhookRetry,
    allow_ttl: Duration,
    deny_ttl: Duration,
    /// Responses by the digest of their request. Their expiry covers changes of the backend's policy.
    responses: Arc<TtlCache<Vec<u8>, Value>>,
}

impl ImagePolicyWebhook {
    pub(crate) fn new(settings: &PluginSettings<'_>) -> Result<ImagePolicyWebhook, SettingsError> {
        let policy = image_policy(settings)?;
        let file = policy.text_at(&["kubeConfigFile"]);
        if file.is_empty() {
            return Err(SettingsError::NoImagePolicyKubeconfig);
        }

        // 0 selects the default, and -1 turns a setting off.
        let number = |field: &'static str, default: u64, max: u64| match policy[field] {
            Value::Null | Value::Int(0) => Ok(default),
            Value::Int(-1) => Ok(0),
            Value::Int(number) if number > 0 && number.unsigned_abs() <= max => Ok(number.unsigned_abs()),
            _ => Err(SettingsError::ImagePolicyNumber { field, max }),
        };
        if !matches!(policy["defaultAllow"], Value::Null | Value::Bool(_)) {
            return Err(SettingsError::ImagePolicyDefault);
        }

        let initial = Duration::from_millis(number("retryBackoff", 500, 300_000)?);
        let allow_ttl = Duration::from_secs(number("allowTTL", 300, 1800)?);
        let deny_ttl = Duration::from_secs(number("denyTTL", 30, 1800)?);
        let kubeconfig = Kubeconfig::read(Path::new(file))?;

        let backend = Backend {
            client: WebhookClient::new(kubeconfig)?,
            backoff: WebhookRetry { initial, ..WebhookRetry::default() },
            allow_ttl,
            deny_ttl,
            responses: Arc::new(TtlCache::new(&settings.caches, "image_policy_webhook", CACHE_SIZE)),
        };

        let default_allow = policy["defaultAllow"] == Value::Bool(true);
        Ok(ImagePolicyWebhook { backend: Arc::new(backend), default_allow })
    }
}

/// The settings, with the names of [`FIELDS`]. Go's decoder ignores their case.
fn image_policy(settings: &PluginSettings<'_>) -> Result<Value, SettingsError> {
    let mut policy = Map::new();
    for (name, value) in settings.unversioned("imagePolicy")?.iter() {
        let Some(field) = FIELDS.into_iter().find(|field| field.eq_ignore_ascii_case(name)) else {
            return Err(SettingsError::no_effect(format!("unknown field \"imagePolicy.{name}\"")));
        };

        let previous = policy.insert(field, value.clone());
        if previous.is_some() {
            return Err(SettingsError::no_effect(format!("imagePolicy.{field} is set in two spellings")));
        }
    }
    Ok(Value::Map(policy))
}

impl Backend {
    /// `status` of the ImageReview with this `spec`.
    async fn review(self: Arc<Self>, spec: Value) -> CallResult {
        let key = digest(&SHA256, &to_json(&spec)).as_ref().to_vec();
        if let Some(status) = self.responses.get(&key) {
            return Ok(status);
        }

        let review = Value::from([
            ("kind", "ImageReview".into()),
            ("apiVersion", "imagepolicy.k8s.io/v1alpha1".into()),
            ("metadata", Value::map()),
            ("spec", spec),
            ("status", Value::from([("allowed", false.into())])),
        ]);

        let response = self.backoff.retry(Sources, || self.client.post(&review, TIMEOUT)).await?;
        let status = response["status"].clone();

        if to_json(&status).len() <= CACHED_MAX {
            let ttl = if status["allowed"] == Value::Bool(true) { self.allow_ttl } else { self.deny_ttl };
            self.responses.insert(key, status.clone(), ttl);
        }
        Ok(status)
    }
}

impl Validates for ImagePolicyWebhook {
    fn validate(
        &self,
        attributes: &Attributes<'_>,
        pod: &Value,
        lister: &dyn Lister,
    ) -> Result<(), Rejection> {
        let lists: &[&str] = match (attributes.operation, attributes.subresource) {
            (Operation::Create | Operation::Update { .. }, "") => &["initContainers", "containers"],
            // CVE-2023-2727
            (Operation::Update { .. }, "ephemeralcontainers") => &["ephemeralContainers"],
            _ => return Ok(()),
        };

        let annotate = |key: &str, value: &str| {
            let key = format!("{ANNOTATION_PREFIX}{key}");
            lister.report(Finding::Annotation(key.into(), value.to_owned().into()));
        };

        let spec = review_spec(attributes, pod, lists);
        let start_review = || Arc::clone(&self.backend).review(spec.clone()).boxed();
        let status = match lister.call(&spec, &start_review)? {
            Ok(status) => status,
            Err(error) if self.default_allow => {
                tracing::warn!(%error, "image policy webhook failed; allowing the pod");
                annotate("failed-open", "true");
                return Ok(());
            }
            Err(error) => return Err(attributes.forbid(pod, error.to_string())),
        };

        for (key, value) in status["auditAnnotations"].as_map().into_iter().flat_map(Map::iter) {
            annotate(key, value.as_str().unwrap_or_default());
        }
        if status["allowed"] == Value::Bool(true) {
            return Ok(());
        }

        let why = match status.text_at(&["reason"]) {
            "" => "one or more images rejected by webhook backend".to_owned(),
            reason => format!("image policy webhook backend denied one or more images: {reason}"),
        };
        Err(attributes.forbid(pod, why))
    }
}

/// `spec` of the ImageReview for these lists of containers.
fn review_spec(attributes: &Attributes<'_>, pod: &Value, lists: &[&str]) -> Value {
    let containers = lists.iter().flat_map(|list| pod.items_at(&["spec", list]));
    let images: Value =
        containers.map(|container| Value::from([("image", container["image"].clone())])).collect();
    let mut annotations = pod.annotations().cloned().unwrap_or_default();
    annotations.retain(|key, _| key.contains(".image-policy.k8s.io/"));

    let mut spec = Map::new();
    spec.insert("containers", images);
    if !annotations.is_empty() {
        spec.insert("annotations", annotations);
    }
    spec.insert("namespace", attributes.namespace);
    Value::Map(spec)
}
