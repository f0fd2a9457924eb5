//! ResourcePoolStatusRequest. Its spec is immutable, and its status is written once.

use crate::feature_gates::FeatureGates;
use crate::validation::declarative::Rule::{
    self, EachItem, Field, MaxItems, Minimum, Required, RequiredPointer, Unique,
};
use crate::validation::declarative::{
    driver_name_errors, name_if_set, unique, validate_immutable, validate_max_items, validate_maximum,
    validate_minimum, validate_pool_name, validate_rules,
};
use crate::validation::field_rules::required_name;
use pintle_meta::{UngatedChange, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_conditions, validate_immutable_field,
    validate_object_meta, validate_object_meta_update,
};

const POOLS_MAX: usize = 1000;
const CONDITIONS_MAX: usize = 10;
/// Bytes of the validation error of a pool.
const ERROR_MAX: usize = 256;

/// Rules of the summaries of a pool.
const SUMMARIES: &[Rule] = &[
    Field("partitionSummary", &[MaxItems(32), Unique("attribute,type"), EachItem(PARTITION_TYPE)]),
    Field("shareableSummary", SHAREABLE_SUMMARY),
];
const PARTITION_TYPE: &[Rule] = &[
    Field("attribute", &[Required]),
    Field("type", &[Required]),
    Field("total", COUNT),
    Field("allocatable", COUNT),
];
const SHAREABLE_SUMMARY: &[Rule] = &[
    Field("fullyAvailableDevices", COUNT),
    Field("partiallyAvailableDevices", COUNT),
    Field("capacity", &[MaxItems(32), EachItem(SHAREABLE_CAPACITY)]),
];
const SHAREABLE_CAPACITY: &[Rule] = &[
    Field("name", &[Required]),
    Field("total", &[RequiredPointer]),
    Field("consumed", &[RequiredPointer]),
    Field("available", &[RequiredPointer]),
];
const COUNT: &[Rule] = &[RequiredPointer, Minimum(0)];

/// resource.k8s.io ResourcePoolStatusRequest.
#[derive(Debug)]
pub(super) struct ResourcePoolStatusRequest;

impl Validation for ResourcePoolStatusRequest {
    /// Upstream: resource.ValidateResourcePoolStatusRequest
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        required_name(&object.get("spec.driver"), driver_name_errors, errors);
        if object.get("spec.poolName").is_set() {
            validate_pool_name(&object.get("spec.poolName"), errors);
        }

        let limit = object.get("spec.limit");
        validate_maximum(&limit, POOLS_MAX as i64, errors);
        validate_minimum(&limit, 1, errors);
    }

    /// Upstream: resource.ValidateResourcePoolStatusRequestUpdate
    /// Upstream: resource.ValidateResourcePoolStatusRequestStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        if ctx.subresource != "status" {
            validate_immutable(&object.get("spec"), &old.get("spec"), errors);
            return;
        }

        let status = object.get("status");
        let old_status = old.get("status");
        if old_status.is_set() {
            validate_immutable_field(&status, &old_status, errors);
        } else {
            validate_conditions(&status.get("conditions"), errors);
        }
        if status.is_set() && !(old_status.is_set() && status.is_equal(&old_status)) {
            validate_status(&status, ctx.gates, errors);
        }
    }
}

fn validate_status(status: &FieldValue<'_>, gates: FeatureGates, errors: &mut ErrorList) {
    let count = status.get("poolCount");
    if !count.is_set() {
        errors.push(count.required(""));
    }
    validate_minimum(&count, 0, errors);

    let pools = status.get("pools");
    if validate_max_items(&pools, POOLS_MAX, errors) {
        pools.items().for_each(|pool| validate_pool_status(&pool, errors));
    }

    let conditions = status.get("conditions");
    // Since 1.37, only the handwritten validation of conditions reports duplicates.
    if validate_max_items(&conditions, CONDITIONS_MAX, errors)
        && !UngatedChange::PoolStatusReportsDuplicateConditionsOnce.applies(gates)
    {
        unique(&conditions, "type", errors);
    }
}

fn validate_pool_status(pool: &FieldValue<'_>, errors: &mut ErrorList) {
    required_name(&pool.get("driver"), driver_name_errors, errors);

    let name = pool.get("poolName");
    if name.is_empty() {
        errors.push(name.required(""));
    } else {
        validate_pool_name(&name, errors);
    }

    let generation = pool.get("generation");
    if generation.int() == 0 {
        errors.push(generation.required(""));
    }
    validate_minimum(&generation, 0, errors);

    validate_minimum(&pool.get("resourceSliceCount"), 1, errors);
    for count in ["totalDevices", "allocatedDevices", "availableDevices", "unavailableDevices"] {
        validate_minimum(&pool.get(count), 0, errors);
    }
    name_if_set(&pool.get("nodeName"), names::dns1123_subdomain, errors);

    let error = pool.get("validationError");
    if error.byte_len() > ERROR_MAX {
        errors.push(error.too_long(ERROR_MAX));
    }
    validate_rules(pool, None, SUMMARIES, errors);
}
