//! Validation of objects: that of their kind and that of metadata. For admission policies, their bindings,
//! ResourceClaims and PodCertificateRequests it includes the rights of the user to some fields, as in
//! kube-apiserver's strategies.

mod policy_params;
mod resource_claims;

use super::live::{self, LiveObject};
use super::prepare::Prepared;
use crate::request::write::context::WriteContext;
use pintle_auth::{Attributes, Decision};
use pintle_meta::evaluation::Budget;
use pintle_meta::field::go_quote;
use pintle_meta::{FieldError, Object, Status, Value};
use pintle_schema::resource::Storage;
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext, object_meta};
use pintle_schema::{Struct, form};
use std::borrow::Cow;

/// Valid object. Only this stage makes one.
#[derive(Clone, Debug)]
pub(crate) struct Valid {
    pub(crate) object: Value,
    _proof: (),
}

/// Check of the rights of a user to fields of a kind.
#[derive(Clone, Copy, Debug)]
enum Guard {
    Policy,
    /// With the resource of the policies.
    PolicyBinding(&'static str),
    Claim,
    ClaimTemplate,
    PodCertificateStatus,
}

/// Fields to which the user has no right.
#[derive(Debug, Default)]
struct Denied {
    /// Reported before the errors of the kind.
    always: Vec<FieldError>,
    /// Reported if the kind has no errors.
    if_valid: Option<FieldError>,
}

/// Fields of `object` to which the user has no right. `old` is the object that an update replaces.
async fn denied(ctx: &WriteContext, object: &Value, old: Option<&Value>) -> Result<Denied, Status> {
    let Some(guard) = Guard::of(ctx) else { return Ok(Denied::default()) };
    // Boxed, so that writes of other kinds don't reserve memory for it.
    Box::pin(guard.check(ctx, object, old)).await
}

impl Guard {
    fn of(ctx: &WriteContext) -> Option<Guard> {
        let resource = &ctx.endpoint.resource;
        match (resource.group.as_str(), resource.names.plural.as_str()) {
            (policy_params::GROUP, "validatingadmissionpolicies" | "mutatingadmissionpolicies") => {
                Some(Guard::Policy)
            }
            (policy_params::GROUP, "validatingadmissionpolicybindings") => {
                Some(Guard::PolicyBinding("validatingadmissionpolicies"))
            }
            (policy_params::GROUP, "mutatingadmissionpolicybindings") => {
                Some(Guard::PolicyBinding("mutatingadmissionpolicies"))
            }
            (resource_claims::GROUP, "resourceclaims") => Some(Guard::Claim),
            (resource_claims::GROUP, "resourceclaimtemplates") => Some(Guard::ClaimTemplate),
            (CERTIFICATES_GROUP, "podcertificaterequests") if ctx.subresource() == "status" => {
                Some(Guard::PodCertificateStatus)
            }
            _ => None,
        }
    }

    async fn check(self, ctx: &WriteContext, object: &Value, old: Option<&Value>) -> Result<Denied, Status> {
        let mut denied = Denied::default();
        match (self, old) {
            (Guard::Policy, _) => denied.if_valid = policy_params::check_policy(ctx, object, old).await?,
            (Guard::PolicyBinding(policies), _) => {
                denied.if_valid = policy_params::check_binding(ctx, object, policies).await?;
            }
            (Guard::Claim, None) => denied.always = resource_claims::check_spec(ctx, &object["spec"]).await?,
            (Guard::ClaimTemplate, None) => {
                denied.always = resource_claims::check_spec(ctx, &object["spec"]["spec"]).await?;
            }
            (Guard::Claim, Some(old)) if ctx.endpoint.subresource().is_some() => {
                denied.always = resource_claims::check_status(ctx, object, old).await?;
            }
            (Guard::PodCertificateStatus, _) => {
                denied.if_valid = check_pod_certificate_status(ctx, object, old).await?;
            }
            // The spec is immutable, and the status is restored.
            (Guard::Claim | Guard::ClaimTemplate, Some(_)) => {}
        }
        Ok(denied)
    }
}

/// Validates a new object: metadata is validated only if the validation of the kind succeeds.
pub(crate) async fn create(ctx: &WriteContext, prepared: Prepared) -> Result<Valid, Status> {
    let object = prepared.object;
    let denied = denied(ctx, &object, None).await?;

    let storage = ctx.storage()?;
    let version = ctx.server.config.feature_gates.version();
    let metadata_errors = object_meta::common_errors(&object, None, ctx.endpoint.is_namespaced(), version);
    let converted = Validated::new(ctx, storage, &object);
    let has_valid_metadata = metadata_errors.is_empty();

    let validate = |budget: Budget<'_>| {
        let mut errors = ErrorList::in_version(version);
        errors.extend(denied.always.iter().cloned());
        let root = converted.root(has_valid_metadata);
        let context = ValidationContext { budget, ..ctx.validation_context() };
        ctx.endpoint.resource.validation.validate(&root, &context, &mut errors);
        errors
    };
    let mut errors = ctx.evaluator.run(validate).await?;

    if errors.is_empty() {
        errors.extend(denied.if_valid);
    }
    if errors.is_empty() {
        errors.extend(metadata_errors);
    }
    if errors.is_empty() {
        warn(ctx, &converted.root(has_valid_metadata), None);
    }
    accept(ctx, object, &errors)
}

/// Validates an update: metadata first, then the kind. Returns the errors of both.
pub(crate) async fn update(
    ctx: &WriteContext,
    prepared: Prepared,
    live: &LiveObject,
) -> Result<Valid, Status> {
    let object = prepared.object;
    let old = &live.object;
    let denied = denied(ctx, &object, Some(old)).await?;

    let storage = ctx.storage()?;
    let version = ctx.server.config.feature_gates.version();
    let metadata_errors =
        object_meta::common_errors(&object, Some(old), ctx.endpoint.is_namespaced(), version);
    let mut converted = Validated::new(ctx, storage, &object);
    let old_converted = match live::with_lost_fields(ctx, live)? {
        Some(stored) => {
            live::restore_unwritten(ctx, converted.schema, converted.object.to_mut(), &stored);
            Validated { object: Cow::Owned(stored), schema: converted.schema }
        }
        None => Validated::new(ctx, storage, old),
    };
    let has_valid_metadata = metadata_errors.is_empty();

    let validate = |budget: Budget<'_>| {
        let mut errors = ErrorList::in_version(version);
        errors.extend(metadata_errors.iter().chain(&denied.always).cloned());
        let root = converted.root(has_valid_metadata);
        let old = old_converted.root(has_valid_metadata);
        let context = ValidationContext { budget, ..ctx.validation_context() };
        ctx.endpoint.resource.validation.validate_update(&root, &old, &context, &mut errors);
        errors
    };
    let mut errors = ctx.evaluator.run(validate).await?;

    if errors.len() == metadata_errors.len() {
        errors.extend(denied.if_valid);
    }
    if errors.is_empty() {
        warn(ctx, &converted.root(has_valid_metadata), Some(&old_converted.root(has_valid_metadata)));
    }
    accept(ctx, object, &errors)
}

/// Validates a document that is evaluated and not stored. As in kube-apiserver, the error does not name its
/// kind.
pub(crate) fn review(ctx: &WriteContext, document: &Value) -> Result<(), Status> {
    let mut errors = ErrorList::new();
    let root = FieldValue::root(document, &ctx.endpoint.version().schema);
    ctx.endpoint.resource.validation.validate(&root, &ctx.validation_context(), &mut errors);
    if errors.is_empty() {
        return Ok(());
    }
    Err(Status::invalid(&ctx.endpoint.resource.group, "", "", &errors))
}

/// Object in the version that its validation uses, whatever version the request has.
struct Validated<'a> {
    object: Cow<'a, Value>,
    schema: &'a Struct,
}

impl<'a> Validated<'a> {
    fn new(ctx: &'a WriteContext, storage: &'a Storage, object: &'a Value) -> Validated<'a> {
        let version = ctx.endpoint.version();
        Validated {
            object: form::to_validated_version(&ctx.endpoint.resource, storage, version, object),
            schema: form::validated_schema(storage, version),
        }
    }

    /// `has_valid_metadata` is about the version of the request. A conversion may add annotations.
    fn root(&self, has_valid_metadata: bool) -> FieldValue<'_> {
        match &self.object {
            Cow::Borrowed(object) if has_valid_metadata => FieldValue::checked_root(object, self.schema),
            object => FieldValue::root(object, self.schema),
        }
    }
}

/// Adds the warnings of the kind.
fn warn(ctx: &WriteContext, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) {
    let validation = &ctx.endpoint.resource.validation;
    let warnings = match (ctx.endpoint.subresource(), old) {
        (Some(sub), Some(old)) => validation.subresource_warnings(object, old, &sub.name),
        _ => validation.warnings(object, old),
    };
    for warning in warnings {
        ctx.warnings.add(warning);
    }
}

fn accept(ctx: &WriteContext, object: Value, errors: &ErrorList) -> Result<Valid, Status> {
    for warning in errors.warnings() {
        ctx.warnings.add(warning);
    }
    if errors.is_empty() {
        return Ok(Valid { object, _proof: () });
    }

    let kind = ctx.endpoint.storage_kind();
    // A custom object may have another kind than its resource, which is one of the errors.
    let shown = if ctx.endpoint.resource.is_custom() { object.kind() } else { &kind.kind };
    Err(Status::invalid(&kind.group, shown, object.name(), errors))
}

/// API group of the requests and of signers.
const CERTIFICATES_GROUP: &str = "certificates.k8s.io";

/// The error for a user who changes the status of a PodCertificateRequest and may not sign. That needs the verb `sign`
/// for its signer, or for `DOMAIN/*`.
///
/// Upstream: podcertificaterequest.StatusStrategy.ValidateUpdate
async fn check_pod_certificate_status(
    ctx: &WriteContext,
    request: &Value,
    old: Option<&Value>,
) -> Result<Option<FieldError>, Status> {
    if old.is_some_and(|old| old["status"] == request["status"]) {
        return Ok(None);
    }

    let signer = request.text_at(&["spec", "signerName"]);
    let (domain, _) = signer.split_once('/').unwrap_or((signer, ""));
    for name in [signer, &format!("{domain}/*")] {
        let attributes = Attributes {
            version: "*",
            name,
            ..Attributes::of_resource(&ctx.user, "sign", CERTIFICATES_GROUP, "signers")
        };
        let evaluation = ctx.server.access.authorization.evaluate(&attributes).await.loaded()?;
        if evaluation.decision == Decision::Allow {
            return Ok(None);
        }
    }

    let detail = format!(
        "User {} is not permitted to \"sign\" for signer {}",
        go_quote(&ctx.user.name),
        go_quote(signer)
    );
    Ok(Some(FieldError::forbidden("spec.signerName", detail)))
}
