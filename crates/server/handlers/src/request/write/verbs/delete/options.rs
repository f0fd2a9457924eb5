//! Options of a delete: from the body, or from the query if the body is empty. Those that narrow the delete count in
//! both places.

use super::{corrupt, narrowing};
use crate::request::write::context::WriteContext;
use crate::request::write::context::options::{dry_run_error, dry_run_member, options_document};
use crate::request::write::stages::decode::{BodyFormat, body_format};
use crate::request::write::stages::metadata::Preconditions;
use pintle_admission::{Attributes, OperationOptions};
use pintle_meta::field::go_quote;
use pintle_meta::{FieldError, GroupVersion, Map, Object, ObjectMut, Status, Value};
use pintle_schema::decode::{self, TypeMeta};
use pintle_schema::protobuf::Envelope;
use pintle_schema::yaml;

/// Options of a delete. Upstream: metav1.DeleteOptions
#[derive(Clone, Debug, Default)]
pub(crate) struct DeleteOptions {
    pub(crate) dry_run: bool,
    pub(crate) grace_period_seconds: Option<i64>,
    pub(crate) preconditions: Preconditions,
    /// The client has sent `preconditions`, which may be empty.
    pub(crate) has_preconditions: bool,
    pub(crate) orphan_dependents: Option<bool>,
    pub(crate) propagation: Option<Propagation>,
    /// The option [`IGNORE_READ_ERRORS`].
    pub(crate) ignores_read_errors: bool,
}

/// Option that deletes an object that can't be read.
pub(super) const IGNORE_READ_ERRORS: &str = "ignoreStoreReadErrorWithClusterBreakingPotential";

/// What happens to dependents. Upstream: metav1.DeletionPropagation
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Propagation {
    Orphan,
    Background,
    Foreground,
}

impl OperationOptions for DeleteOptions {
    fn document(&self, attributes: &Attributes<'_>) -> Value {
        let mut preconditions = Map::new();
        if let Some(uid) = &self.preconditions.uid {
            preconditions.insert("uid", uid.as_str());
        }
        if let Some(resource_version) = &self.preconditions.resource_version {
            preconditions.insert("resourceVersion", resource_version.as_str());
        }

        let has_preconditions = self.has_preconditions || !preconditions.is_empty();
        let members = [
            ("gracePeriodSeconds", self.grace_period_seconds.map(Value::from)),
            ("preconditions", if has_preconditions { Some(preconditions.into()) } else { None }),
            ("orphanDependents", self.orphan_dependents.map(Value::from)),
            ("propagationPolicy", self.propagation.map(|policy| format!("{policy:?}").into())),
            dry_run_member(attributes),
        ];
        options_document("DeleteOptions", members)
    }
}

fn options_from_query(ctx: &WriteContext) -> Result<Value, Status> {
    let mut map = Map::new();
    if let Some(seconds) = ctx.query.integer("gracePeriodSeconds").map_err(Status::bad_request)? {
        map.insert("gracePeriodSeconds", seconds);
    }
    if let Some(orphan) = ctx.query.flag_if_given("orphanDependents") {
        map.insert("orphanDependents", orphan);
    }
    if let Some(policy) = ctx.query.first("propagationPolicy") {
        map.insert("propagationPolicy", policy);
    }
    if ctx.query.flag(IGNORE_READ_ERRORS) {
        map.insert(IGNORE_READ_ERRORS, true);
    }

    let mut preconditions = Map::new();
    for key in ["uid", "resourceVersion"] {
        if let Some(wanted) = ctx.query.first(key).filter(|wanted| !wanted.is_empty()) {
            preconditions.insert(key, wanted);
        }
    }
    if !preconditions.is_empty() {
        map.insert("preconditions", preconditions);
    }

    map.insert("dryRun", ctx.query.all("dryRun").map(Value::from).collect::<Value>());
    Ok(Value::Map(map))
}

fn options_from_body(ctx: &WriteContext, body: &[u8]) -> Result<Value, Status> {
    const SCHEME: &str = "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme/register.go:27";
    let schema = pintle_catalog::catalog()
        .definition("io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions")
        .ok_or_else(|| Status::internal("the catalog lacks DeleteOptions"))?;

    let (document, TypeMeta { api_version, kind }) = match body_format(&ctx.head.headers)? {
        BodyFormat::Protobuf => {
            let envelope = Envelope::read(body).map_err(bad_request)?;
            let type_meta =
                TypeMeta { api_version: envelope.api_version.clone(), kind: envelope.kind.clone() };
            (envelope.document(schema).map_err(bad_request)?, type_meta)
        }
        BodyFormat::Json => {
            let type_meta = decode::type_meta(body).map_err(|error| {
                Status::bad_request(format!("couldn't get version/kind; json parse error: {error}"))
            })?;
            (pintle_meta::value::parse(body).map_err(bad_request)?, type_meta)
        }
        BodyFormat::Yaml => {
            let parsed = yaml::parse(body).map_err(bad_request)?;
            let type_meta = decode::type_meta_of(&parsed.value).map_err(bad_request)?;
            (parsed.value, type_meta)
        }
    };

    let version = GroupVersion::parse(&api_version).map_err(Status::bad_request)?;
    if !kind.is_empty() && kind != "DeleteOptions" {
        let (kind, version) = (go_quote(&kind), go_quote(&version.to_string()));
        let text = format!("no kind {kind} is registered for version {version} in scheme \"{SCHEME}\"");
        return Err(Status::bad_request(text));
    }

    narrowing::check_body(&document)?;
    let decoded = decode::value(document, schema).map_err(bad_request)?;
    ctx.record(|audit| audit.record_document(&with_internal_version(&decoded.value)));
    Ok(decoded.value)
}

pub(super) fn invalid_options(errors: &[FieldError]) -> Status {
    Status::invalid("meta.k8s.io", "DeleteOptions", "", errors)
}

pub(super) fn ignore_read_errors_error(detail: &str) -> FieldError {
    FieldError::invalid(IGNORE_READ_ERRORS, &Value::Bool(true), detail)
}

fn bad_request(error: impl ToString) -> Status {
    Status::bad_request(error.to_string())
}

/// The options as kube-apiserver's audit events contain them.
fn with_internal_version(options: &Value) -> Value {
    let kind = GroupVersion::new("meta.k8s.io", "__internal").with_kind("DeleteOptions");
    let mut options = options.clone();
    options.set_group_version_kind(&kind);
    options
}

impl DeleteOptions {
    /// Reads the options of a delete.
    ///
    /// # Errors
    /// 400 for options that can't be decoded, 422 for invalid ones, 409 for preconditions that exclude each other.
    pub(super) fn read(ctx: &WriteContext, body: &[u8]) -> Result<DeleteOptions, Status> {
        narrowing::check_query(&ctx.query)?;
        let document = if body.is_empty() { options_from_query(ctx)? } else { options_from_body(ctx, body)? };
        let (mut options, invalid) = DeleteOptions::of(&document);
        if let Some(invalid) = invalid {
            return Err(invalid);
        }
        if !body.is_empty() {
            options.narrow_by_query(ctx)?;
        }

        let is_collection = ctx.name.is_empty();
        if options.ignores_read_errors && is_collection && corrupt::is_gate_on(ctx) {
            options.check_ignore_read_errors(ctx)?;
            let detail = "is not allowed with DELETECOLLECTION, try again after removing the option";
            return Err(invalid_options(&[ignore_read_errors_error(detail)]));
        }
        Ok(options)
    }

    /// Adds what the query has of a dry run, of preconditions, and of orphaning. kube-apiserver ignores the query beside a
    /// body, although generated clients offer both. Options that would delete more or sooner stay ignored.
    fn narrow_by_query(&mut self, ctx: &WriteContext) -> Result<(), Status> {
        let dry_run: Vec<&str> = ctx.query.all("dryRun").filter(|value| !value.is_empty()).collect();
        if let Some(error) = dry_run_error(&dry_run) {
            return Err(invalid_options(&[error]));
        }
        self.dry_run |= !dry_run.is_empty();

        let given = |name: &str| ctx.query.first(name).filter(|value| !value.is_empty());
        let orphans = given("propagationPolicy") == Some("Orphan")
            || (given("orphanDependents").is_some() && ctx.query.flag("orphanDependents"));
        if orphans && self.propagation.is_none() && self.orphan_dependents.is_none() {
            self.propagation = Some(Propagation::Orphan);
        }

        // For a collection, it is the resourceVersion of the list.
        let resource_version = if ctx.name.is_empty() { None } else { given("resourceVersion") };
        for (name, in_query, precondition) in [
            ("uid", given("uid"), &mut self.preconditions.uid),
            ("resourceVersion", resource_version, &mut self.preconditions.resource_version),
        ] {
            let Some(in_query) = in_query else { continue };
            self.has_preconditions = true;
            if precondition.get_or_insert_with(|| in_query.to_owned()).as_str() != in_query {
                let why = format!("the query and the body have different preconditions for the {name}");
                return Err(Status::conflict(&ctx.group_resource(), &ctx.name, &why));
            }
        }
        Ok(())
    }

    /// Fails if another option is set beside [`IGNORE_READ_ERRORS`].
    ///
    /// Upstream: validation.ValidateIgnoreStoreReadError
    pub(super) fn check_ignore_read_errors(&self, ctx: &WriteContext) -> Result<(), Status> {
        let others = [
            ("dryRun", self.dry_run && !corrupt::is_one_step(ctx)),
            ("propagationPolicy", self.propagation.is_some()),
            ("orphanDependents", self.orphan_dependents.is_some()),
            ("gracePeriodSeconds", self.grace_period_seconds.is_some()),
            ("preconditions", self.has_preconditions),
        ];
        let mut errors = Vec::new();
        for (name, is_set) in others {
            if is_set {
                errors.push(ignore_read_errors_error(&format!("cannot be set together with .{name}")));
            }
        }

        if errors.is_empty() { Ok(()) } else { Err(invalid_options(&errors)) }
    }

    /// The options as admission sees them for the delete of `object`. kube-apiserver completes those of a
    /// single delete in place, and works on a copy for each object of a collection.
    ///
    /// Upstream: rest.BeforeDelete, and `Delete` of the storage of namespaces and CRDs
    pub(super) fn seen_by_admission(&self, ctx: &WriteContext, object: &Value) -> DeleteOptions {
        let mut seen = self.clone();
        if ctx.name.is_empty() {
            return seen;
        }

        let resource = &ctx.endpoint.resource;
        let is_first = object.deletion_timestamp().is_none();
        if resource.strategy.has_custom_delete() {
            seen.preconditions.uid = Some(object.uid().to_owned());
            if is_first {
                return seen;
            }
        }

        let requested = self.grace_period_seconds.map(|seconds| if seconds < 0 { 1 } else { seconds });
        seen.grace_period_seconds = if resource.flags.graceful_deletion && is_first {
            resource.strategy.grace_period(object, requested)
        } else {
            requested
        };
        seen
    }

    /// Options in a document, and the error if they are invalid.
    pub(crate) fn of(document: &Value) -> (DeleteOptions, Option<Status>) {
        let policy = document.get("propagationPolicy").and_then(Value::as_str);
        let orphan = document.get("orphanDependents").and_then(Value::as_bool);
        let dry_run: Vec<&str> = document.texts_at(&["dryRun"]).collect();

        let mut errors = Vec::new();
        if let Some(policy) = policy
            && orphan.is_some()
        {
            let detail = "orphanDependents and deletionPropagation cannot be both set";
            errors.push(FieldError::invalid("propagationPolicy", &Value::from(policy), detail));
        }

        let propagation = match policy {
            None => None,
            Some("Orphan") => Some(Propagation::Orphan),
            Some("Background") => Some(Propagation::Background),
            Some("Foreground") => Some(Propagation::Foreground),
            Some(other) => {
                let allowed = ["Foreground", "Background", "Orphan", "nil"];
                errors.push(FieldError::not_supported("propagationPolicy", &Value::from(other), &allowed));
                None
            }
        };
        errors.extend(dry_run_error(&dry_run));

        let precondition =
            |key: &str| document.at(&["preconditions", key]).and_then(Value::as_str).map(str::to_owned);
        let options = DeleteOptions {
            dry_run: !dry_run.is_empty(),
            grace_period_seconds: document.get("gracePeriodSeconds").and_then(Value::as_int),
            preconditions: Preconditions {
                uid: precondition("uid"),
                resource_version: precondition("resourceVersion"),
            },
            has_preconditions: !document["preconditions"].is_null(),
            orphan_dependents: orphan,
            propagation,
            ignores_read_errors: document[IGNORE_READ_ERRORS].as_bool() == Some(true),
        };

        if errors.is_empty() {
            return (options, None);
        }
        (options, Some(invalid_options(&errors)))
    }
}
