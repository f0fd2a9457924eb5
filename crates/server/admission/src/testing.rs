//! Helpers for tests of admission plugins: requests from JSON, and a lister without a watch cache.

use super::configuration_file::{PluginSettings, SettingsError};
use super::{
    AccessCheck, Attributes, Call, CallResult, Finding, Lister, Mutates, Operation, Rejection, Validates,
    WatchedResource,
};
use pintle_auth::Evaluation;
use pintle_catalog::catalog_of;
use pintle_config::{AdmissionConfig, FeatureGates, Gate, default_gates};
use pintle_identity::User;
use pintle_meta::value::parse;
use pintle_meta::{
    EffectiveVersion, GroupVersion, GroupVersionKind, KubernetesVersion, Object, Status, Value,
};
use pintle_resources::ResourceEndpoint;
use pintle_schema::resource::Scope;
use pintle_schema::{Resource, Struct, decode, form};
use pintle_testkit::pki::Subject;
use pintle_transport::WebhookError;
use std::fmt::Display;
use std::sync::Arc;

pub(super) use serde_json::{Value as Json, json};

/// Lister with fixed objects and rights.
#[derive(Debug, Default)]
pub(super) struct FakeLister {
    objects: Vec<(WatchedResource, Arc<Value>)>,
    allowed: Vec<String>,
}

impl FakeLister {
    /// Adds an object.
    pub(super) fn with(mut self, kind: WatchedResource, object: &(impl Display + ?Sized)) -> FakeLister {
        self.objects.push((kind, Arc::new(parse(object.to_string().as_bytes()).unwrap())));
        self
    }

    /// Allows an action: `VERB RESOURCE NAME`.
    pub(super) fn allowing(mut self, action: &str) -> FakeLister {
        self.allowed.push(action.to_owned());
        self
    }
}

impl Lister for FakeLister {
    fn get(&self, kind: WatchedResource, name: &str) -> Result<Option<Arc<Value>>, Rejection> {
        Ok(self.all(kind)?.into_iter().find(|object| object.name() == name))
    }

    fn first(&self, kind: WatchedResource, limit: usize) -> Result<(Vec<Arc<Value>>, usize), Rejection> {
        let of_kind = self.objects.iter().filter(|(of, _)| *of == kind);
        let objects = of_kind.clone().take(limit).map(|(_, object)| Arc::clone(object)).collect();
        Ok((objects, of_kind.count()))
    }

    fn resource_of(&self, _: &GroupVersionKind) -> Option<ResourceEndpoint> {
        None
    }

    fn call(&self, _: &Value, _: &dyn Fn() -> Call) -> Result<CallResult, Rejection> {
        Ok(Err(WebhookError::Invalid("there are no servers".to_owned())))
    }

    fn report(&self, _: Finding) {}

    fn evaluate(&self, check: &AccessCheck) -> Result<Evaluation, Rejection> {
        let action = format!("{} {} {}", check.verb, check.resource, check.name);
        Ok(if self.allowed.contains(&action) { Evaluation::allow("") } else { Evaluation::no_opinion("") })
    }
}

/// The plugin that `start` makes of this configuration.
pub(super) fn started<T>(
    text: &str,
    start: fn(&PluginSettings<'_>) -> Result<T, SettingsError>,
) -> Result<T, SettingsError> {
    start(&PluginSettings {
        caches: Default::default(),
        flags: &AdmissionConfig::default(),
        text: Some(text.into()),
        path: "settings.yaml".into(),
    })
}

/// CertificateSigningRequest `c` with this subject.
pub(super) fn certificate_request(signer: &str, user: &str, group: &str) -> Json {
    let request = Subject::default().user(user, group).request().pem;
    let request = pintle_meta::base64::encode(request.as_bytes());
    let spec = json!({"request": request, "signerName": signer, "usages": ["client auth"]});
    named("c", json!({"spec": spec}))
}

/// `object` with this name in its metadata.
pub(super) fn named(name: &str, mut object: Json) -> Json {
    object["metadata"]["name"] = json!(name);
    object
}

/// Request for admission.
#[derive(Debug)]
pub(super) struct TestRequest {
    resource: &'static Resource,
    subresource: &'static str,
    namespace: String,
    /// Object before the request.
    old: Option<Value>,
    /// Object after the request; null for a delete.
    object: Value,
    /// Type of the object, or of the document that is posted to a subresource.
    schema: &'static Struct,
    /// Name in the URL of a document, which has none.
    name: Option<&'static str>,
    user: User,
    gates: FeatureGates,
}

impl TestRequest {
    /// Creates an object of `kind` (`apps/v1/Deployment`, `v1/Pod`).
    pub(super) fn create(kind: &str, object: &(impl Display + ?Sized)) -> TestRequest {
        TestRequest::new(kind, None, &object.to_string())
    }

    /// Creates the pod `p`.
    pub(super) fn pod(spec: &Json) -> TestRequest {
        TestRequest::create("v1/Pod", &named("p", json!({"spec": spec})))
    }

    /// Updates `old` to `object`.
    pub(super) fn update(
        kind: &str,
        old: &(impl Display + ?Sized),
        object: &(impl Display + ?Sized),
    ) -> TestRequest {
        TestRequest::new(kind, Some(&old.to_string()), &object.to_string())
    }

    /// Deletes `old`.
    pub(super) fn delete(kind: &str, old: &(impl Display + ?Sized)) -> TestRequest {
        TestRequest { object: Value::Null, ..TestRequest::update(kind, old, old) }
    }

    pub(super) fn in_namespace(self, namespace: &str) -> TestRequest {
        TestRequest { namespace: namespace.to_owned(), ..self }
    }

    /// Posts a document of another kind to a subresource of the object `name`.
    pub(super) fn post(
        self,
        subresource: &'static str,
        name: &'static str,
        kind: &str,
        document: &Json,
    ) -> TestRequest {
        let (group_version, kind) = kind.rsplit_once('/').unwrap();
        let kind = GroupVersion::parse(group_version).unwrap().with_kind(kind);
        let schema = catalog_of(KubernetesVersion::NEWEST).kind(&kind).unwrap();
        let object = decode::json(document.to_string().as_bytes(), schema).unwrap().value;
        TestRequest { subresource, name: Some(name), object, schema, ..self }
    }

    /// Sets the user, who is in one group.
    pub(super) fn by(self, name: &str, group: &str) -> TestRequest {
        let user = User { name: name.to_owned(), groups: vec![group.to_owned()], ..User::default() };
        TestRequest { user, ..self }
    }

    pub(super) fn through(self, subresource: &'static str) -> TestRequest {
        TestRequest { subresource, ..self }
    }

    /// Sends the request to a server of Kubernetes 1.`minor` with its default gates.
    pub(super) fn in_version(self, minor: u8) -> TestRequest {
        TestRequest { gates: default_gates(EffectiveVersion::of(KubernetesVersion::new(minor))), ..self }
    }

    pub(super) fn enabling(self, gate: Gate) -> TestRequest {
        TestRequest { gates: self.gates.with(gate, true), ..self }
    }

    fn new(kind: &str, old: Option<&str>, object: &str) -> TestRequest {
        let (group_version, kind) = kind.rsplit_once('/').unwrap();
        let group_version = GroupVersion::parse(group_version).unwrap();

        let has =
            |resource: &&Arc<Resource>| resource.group == group_version.group && resource.names.kind == kind;
        // The version of the server is chosen later, so objects may have the fields of the newest.
        let resource = catalog_of(KubernetesVersion::NEWEST).resources().iter().find(has).unwrap();
        let version = resource.version(&group_version.version).unwrap();

        let read = |text: &str| {
            let mut object = decode::json(text.as_bytes(), &version.schema).unwrap().value;
            form::default(resource, version, &mut object);
            object
        };
        let namespace = if resource.scope == Scope::Namespaced { "ns" } else { "" };

        TestRequest {
            resource,
            subresource: "",
            namespace: namespace.to_owned(),
            old: old.map(read),
            object: read(object),
            schema: &version.schema,
            name: None,
            user: User::default(),
            gates: FeatureGates::default(),
        }
    }

    fn attributes(&self) -> Attributes<'_> {
        let operation = match &self.old {
            None => Operation::Create,
            Some(old) if self.object.is_null() => Operation::Delete { old },
            Some(old) => Operation::Update { old },
        };

        Attributes {
            operation,
            resource: self.resource.group_resource(),
            subresource: self.subresource,
            schema: self.schema,
            namespace: &self.namespace,
            name: self.name.unwrap_or(self.old.as_ref().unwrap_or(&self.object).name()),
            user: &self.user,
            is_dry_run: false,
            is_loopback: false,
            gates: self.gates,
            version: "v1",
        }
    }

    /// Object after the plugin ran, or the message of its rejection. Panics if the object is not in canonical
    /// form.
    pub(super) fn mutated(&self, plugin: &dyn Mutates, lister: &FakeLister) -> Result<Value, String> {
        let mut object = self.object.clone();
        let outcome = plugin.mutate(&self.attributes(), &mut object, lister);
        outcome.map_err(message)?;

        if !object.is_null() {
            let canonical = decode::value(object.clone(), self.schema).unwrap();
            assert_eq!(to_text(&canonical.value), to_text(&object), "the result is not canonical");
        }
        Ok(object)
    }

    /// Runs the plugin. The error is the message of its rejection.
    pub(super) fn validated(&self, plugin: &dyn Validates, lister: &FakeLister) -> Result<(), String> {
        plugin.validate(&self.attributes(), &self.object, lister).map_err(message)
    }
}

fn message(Rejection { status, .. }: Rejection) -> String {
    let Status { message, .. } = status;
    message
}

fn to_text(value: &Value) -> String {
    String::from_utf8(pintle_meta::value::to_json(value)).unwrap()
}
