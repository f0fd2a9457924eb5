//! Validating admission: the last check before a commit. A delete passes both phases of admission here, one
//! object at a time.

use super::live::LiveObject;
use super::validate::Valid;
use crate::request::faults::RequestFaults;
use crate::request::write::context::WriteContext;
use pintle_admission::{AdmissionRequest, Operation, OperationOptions, QuotaCharge};
use pintle_meta::{Status, Value};

/// Object that may be stored. Only this stage makes one.
#[derive(Clone, Debug)]
pub(crate) struct Admitted {
    pub(crate) object: Value,
    /// What its commit must charge to the quotas of its namespace.
    pub(crate) charge: Option<QuotaCharge>,
    _proof: (),
}

/// Permission to delete an object, or to change it by an action. Only this stage gives it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdmissionPermit(());

impl AdmissionPermit {
    /// Admits an object that only the server itself has changed.
    pub(crate) fn admit(self, object: Value) -> Admitted {
        Admitted { object, charge: None, _proof: () }
    }
}

#[cfg(test)]
impl AdmissionPermit {
    /// Permission for a test of an action.
    pub(crate) fn in_test() -> AdmissionPermit {
        AdmissionPermit(())
    }
}

impl Admitted {
    /// The object, and the permission to delete it because the update removed its last finalizer.
    pub(crate) fn into_deletion(self) -> (Value, AdmissionPermit) {
        (self.object, AdmissionPermit(()))
    }
}

/// Admits a new object.
///
/// # Errors
/// Those of the plugins.
pub(crate) async fn create(ctx: &WriteContext, valid: Valid, is_dry_run: bool) -> Result<Admitted, Status> {
    validate(ctx, Operation::Create, valid, is_dry_run).await
}

/// Admits an update of `live`.
///
/// # Errors
/// Those of the plugins.
pub(crate) async fn update(
    ctx: &WriteContext,
    valid: Valid,
    live: &LiveObject,
    is_dry_run: bool,
) -> Result<Admitted, Status> {
    // Unlike mutating admission, it gets a Scale without managed fields.
    let old = ctx.visible_document(live.object.clone());
    validate(ctx, Operation::Update { old: &old }, valid, is_dry_run).await
}

/// Admits a document that is not stored: a review, or that of an action such as a Binding.
///
/// # Errors
/// Those of the plugins.
pub(crate) async fn document(
    ctx: &WriteContext,
    document: &Value,
    is_dry_run: bool,
) -> Result<AdmissionPermit, Status> {
    run(ctx, &ctx.admission_request(Operation::Create, is_dry_run), document).await?;
    Ok(AdmissionPermit(()))
}

async fn validate(
    ctx: &WriteContext,
    operation: Operation<'_>,
    valid: Valid,
    is_dry_run: bool,
) -> Result<Admitted, Status> {
    let document = ctx.endpoint.document_of(valid.object.clone());
    let charge = run(ctx, &ctx.admission_request(operation, is_dry_run), &document).await?;
    if let Some(faults) = RequestFaults::of(&ctx.server, &ctx.head) {
        Box::pin(faults.before_commit(&ctx.endpoint, operation, &valid.object)).await?;
    }
    Ok(Admitted { object: valid.object, charge, _proof: () })
}

/// Admits the deletion of `live`, at once or after its grace period.
///
/// # Errors
/// Those of the plugins.
pub(crate) async fn delete(
    ctx: &WriteContext,
    live: &LiveObject,
    options: &dyn OperationOptions,
    is_dry_run: bool,
) -> Result<AdmissionPermit, Status> {
    let mut request = ctx.admission_request(Operation::Delete { old: &live.object }, is_dry_run);
    request.options = options;
    // The delete of a collection has no name.
    request.attributes.name = &ctx.name;

    ctx.stages
        .run("mutating admission", ctx.server.access.admission.mutate(&request, &mut Value::Null))
        .await?;
    run(ctx, &request, &Value::Null).await?;
    Ok(AdmissionPermit(()))
}

async fn run(
    ctx: &WriteContext,
    request: &AdmissionRequest<'_>,
    document: &Value,
) -> Result<Option<QuotaCharge>, Status> {
    ctx.stages.run("validating admission", ctx.server.access.admission.validate(request, document)).await
}
