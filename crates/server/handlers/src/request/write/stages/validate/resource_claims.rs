//! Rights that parts of a ResourceClaim need. Admin access to devices needs a label on the namespace. The
//! status has two writers: the scheduler needs `resourceclaims/binding`, a driver `resourceclaims/driver`.

use crate::request::write::clients::loopback;
use crate::request::write::context::WriteContext;
use pintle_auth::{Attributes, associated_node};
use pintle_config::Gate;
use pintle_meta::{FieldError, FieldErrorKind, GroupResource, Status, Value};
use pintle_schema::validation::FieldValue;
use std::collections::{BTreeSet, HashMap};

/// API group of claims and their templates.
pub(super) const GROUP: &str = "resource.k8s.io";

const ADMIN_ACCESS_LABEL: &str = "resource.kubernetes.io/admin-access";
const ALLOCATED: [&str; 4] = ["status", "allocation", "devices", "results"];
/// Maximum number of rejected drivers in an error. A valid update names at most 32 old and 32 new ones.
const REJECTED_DRIVERS_MAX: usize = 64;

/// Checks the `spec` of a new claim or template. Updates can't change it.
///
/// Upstream: resource.AuthorizedForAdmin
///
/// # Errors
/// Those of storage.
pub(super) async fn check_spec(ctx: &WriteContext, spec: &Value) -> Result<Vec<FieldError>, Status> {
    // In v1beta1, the fields of `exactly` are in the request itself.
    let requests = spec.items_at(&["devices", "requests"]);
    let first_admin = requests.iter().position(|request| is_admin(request.get("exactly").unwrap_or(request)));
    let Some(index) = first_admin else { return Ok(Vec::new()) };

    let path = format!("spec.devices.requests[{index}].adminAccess");
    Ok(Vec::from_iter(check_admin_access(ctx, path).await?))
}

/// Checks an update of the status.
///
/// Upstream: resourceclaim.resourceclaimStatusStrategy.ValidateUpdate
///
/// # Errors
/// Those of storage; 429 while an authorizer is loading.
pub(super) async fn check_status(
    ctx: &WriteContext,
    claim: &Value,
    old: &Value,
) -> Result<Vec<FieldError>, Status> {
    let mut errors = Vec::new();

    // An allocation is immutable, so only the first one is checked.
    if !old.items_at(&ALLOCATED).iter().any(is_admin)
        && let Some(index) = claim.items_at(&ALLOCATED).iter().position(is_admin)
    {
        let path = format!("status.allocation.devices.results[{index}].adminAccess");
        errors.extend(check_admin_access(ctx, path).await?);
    }

    let gates = ctx.server.config.feature_gates;
    if !gates.is_enabled(Gate::DRAResourceClaimGranularStatusAuthorization) {
        return Ok(errors);
    }

    if changes_binding(ctx, claim, old) {
        errors.extend(check_binding(ctx).await?);
    }

    // Deallocation drops the status of all devices, which needs no right of their drivers.
    let allocation = &claim["status"]["allocation"];
    if !allocation.is_null() && gates.is_enabled(Gate::DRAResourceClaimDeviceStatus) {
        errors.extend(check_drivers(ctx, allocation, modified_drivers(ctx, claim, old)).await?);
    }
    Ok(errors)
}

fn is_admin(device: &Value) -> bool {
    device["adminAccess"].as_bool() == Some(true)
}

/// Reads the namespace from storage, so that a label that was just removed has no effect.
async fn check_admin_access(ctx: &WriteContext, path: String) -> Result<Option<FieldError>, Status> {
    let server = &ctx.server;
    let namespaces = server.served().preferred("", "namespaces").ok_or_else(Status::no_such_path)?;
    let named = loopback::named("", &ctx.namespace);
    let Some(namespace) = server.network.loopback.get(server, &namespaces, &named).await? else {
        let not_found = Status::not_found(&GroupResource::new("", "namespaces"), &ctx.namespace);
        let detail = format!("could not retrieve namespace to verify admin access: {}", not_found.message);
        return Ok(Some(FieldError::new(FieldErrorKind::Internal, path, detail)));
    };

    if namespace.text_at(&["metadata", "labels", ADMIN_ACCESS_LABEL]) == "true" {
        return Ok(None);
    }

    let detail = format!(
        "admin access to devices requires the `{ADMIN_ACCESS_LABEL}: true` label on the containing namespace"
    );
    Ok(Some(FieldError::forbidden(path, detail)))
}

fn changes_binding(ctx: &WriteContext, claim: &Value, old: &Value) -> bool {
    let schema = &ctx.endpoint.version().schema;
    let claim = FieldValue::root(claim, schema);
    let old = FieldValue::root(old, schema);
    ["status.allocation", "status.reservedFor"]
        .iter()
        .any(|field| !claim.get(field).is_equal(&old.get(field)))
}

/// The right must be cluster-wide, and for all names.
///
/// Upstream: resource.AuthorizedForBinding
async fn check_binding(ctx: &WriteContext) -> Result<Option<FieldError>, Status> {
    let request = Attributes::of_request(&ctx.user, &ctx.info);
    let attributes = Attributes { subresource: "binding", namespace: "", name: "", ..request };
    let Some(denial) = ctx.server.access.authorization.denial(&attributes).await? else { return Ok(None) };

    let detail = format!(
        "changing status.allocation or status.reservedFor requires resource=\"resourceclaims/binding\", \
         verb=\"{}\" permission: {}",
        attributes.verb, denial.message
    );
    Ok(Some(FieldError::forbidden("status.allocation", detail)))
}

/// Drivers whose entries in `status.devices` are added, changed or removed.
///
/// Upstream: resource.getModifiedDrivers
fn modified_drivers<'a>(ctx: &WriteContext, claim: &'a Value, old: &'a Value) -> BTreeSet<&'a str> {
    let key =
        |device: &'a Value| ["driver", "pool", "device", "shareID"].map(|field| device.text_at(&[field]));
    let old_devices = old.items_at(&["status", "devices"]);
    let mut old_devices: HashMap<_, _> = old_devices.iter().map(|device| (key(device), device)).collect();

    let root = FieldValue::root(claim, &ctx.endpoint.version().schema);
    let fields = root.get("status.devices");
    let mut drivers = BTreeSet::new();
    for (device, field) in claim.items_at(&["status", "devices"]).iter().zip(fields.items()) {
        // `data` is opaque: a null in it differs from a missing field.
        let old = old_devices.remove(&key(device));
        let is_unchanged =
            old.is_some_and(|old| field.is_equal(&field.with_value(old)) && device["data"] == old["data"]);
        if !is_unchanged {
            drivers.insert(device.text_at(&["driver"]));
        }
    }

    drivers.extend(old_devices.into_values().map(|device| device.text_at(&["driver"])));
    drivers
}

/// Upstream: resource.AuthorizedForDeviceStatus
async fn check_drivers(
    ctx: &WriteContext,
    allocation: &Value,
    drivers: BTreeSet<&str>,
) -> Result<Vec<FieldError>, Status> {
    let mut verbs = Vec::new();
    if associated_node(&ctx.user).is_some_and(|node| allocated_node(allocation) == Some(node)) {
        verbs.push(format!("associated-node:{}", ctx.info.verb));
    }
    verbs.push(format!("arbitrary-node:{}", ctx.info.verb));

    let mut errors = Vec::new();
    for driver in drivers {
        let Some(denial) = driver_denial(ctx, driver, &verbs).await? else { continue };
        let detail = format!(
            "changing status.devices requires resource=\"resourceclaims/driver\", verb=\"[{}]\" \
             permission: {}",
            verbs.join(" "),
            denial.message
        );
        errors.push(FieldError::forbidden("status.devices", detail));
        if errors.len() == REJECTED_DRIVERS_MAX {
            break;
        }
    }
    Ok(errors)
}

/// Denial of the first verb; `None` if any verb is allowed.
///
/// Upstream: resource.checkDriverAuthorization
async fn driver_denial(ctx: &WriteContext, driver: &str, verbs: &[String]) -> Result<Option<Status>, Status> {
    let mut first = None;
    for verb in verbs {
        let request = Attributes::of_request(&ctx.user, &ctx.info);
        let attributes = Attributes { verb, subresource: "driver", name: driver, ..request };
        let Some(denial) = ctx.server.access.authorization.denial(&attributes).await? else {
            return Ok(None);
        };
        first.get_or_insert(denial);
    }
    Ok(first)
}

/// Node of an allocation whose selector names exactly one.
///
/// Upstream: resource.nodeNameFromAllocation
fn allocated_node(allocation: &Value) -> Option<&str> {
    let [term] = allocation.items_at(&["nodeSelector", "nodeSelectorTerms"]) else { return None };
    let [field] = term.items_at(&["matchFields"]) else { return None };
    let [node] = field.items_at(&["values"]) else { return None };

    let selects_name = field.text_at(&["key"]) == "metadata.name" && field.text_at(&["operator"]) == "In";
    if !selects_name || !term.items_at(&["matchExpressions"]).is_empty() {
        return None;
    }
    node.as_str()
}
