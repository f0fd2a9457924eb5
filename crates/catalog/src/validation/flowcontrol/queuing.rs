//! `limitResponse`: requests above the limit are rejected or queued by shuffle sharding.

use pintle_schema::validation::{ErrorList, FieldValue};

/// Queues of a level.
const QUEUES_MAX: i64 = 10_000_000;
/// Bits of a flow's hash that choose its queues.
const HASH_BITS: f64 = 60.0;

/// Validates the response of a priority level when it is full.
///
/// Upstream: flowcontrol.ValidateLimitResponse
pub(super) fn validate_limit_response(response: &FieldValue<'_>, errors: &mut ErrorList) {
    let ty = response.get("type");
    let queuing = response.get("queuing");
    match (ty.text(), queuing.is_set()) {
        ("Reject", true) => {
            errors.push(queuing.forbidden("must be nil if limited.limitResponse.type is not Limited"));
        }
        ("Queue", false) => {
            errors.push(queuing.required("must not be empty if limited.limitResponse.type is Limited"));
        }
        ("Queue", true) => validate_queuing_configuration(&queuing, errors),
        ("Reject", false) => {}
        _ => errors.push(ty.not_supported(&["Queue", "Reject"])),
    }
}

/// Upstream: flowcontrol.ValidatePriorityLevelQueuingConfiguration
fn validate_queuing_configuration(queuing: &FieldValue<'_>, errors: &mut ErrorList) {
    let length_limit = queuing.get("queueLengthLimit");
    let queues = queuing.get("queues");
    let hand_size = queuing.get("handSize");
    let count = queues.int();
    let size = hand_size.int();

    if length_limit.int() <= 0 {
        errors.push(length_limit.invalid("must be positive"));
    }

    if count <= 0 {
        errors.push(queues.invalid("must be positive"));
    } else if count > QUEUES_MAX {
        errors.push(queues.invalid(format!("must not be greater than {QUEUES_MAX}")));
    }

    if size <= 0 {
        errors.push(hand_size.invalid("must be positive"));
    } else if size > count {
        errors.push(hand_size.invalid(format!("should not be greater than queues ({count})")));
    } else if ((count as f64).log2() * size as f64).ceil() > HASH_BITS {
        errors.push(hand_size.invalid(format!(
            "required entropy bits of deckSize {count} and handSize {size} should not be greater than {HASH_BITS}"
        )));
    }
}
