//! Strategy by which the holder of a coordinated lease is chosen.

use pintle_meta::names;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Built-in strategy.
pub(super) const OLDEST_EMULATION_VERSION: &str = "OldestEmulationVersion";

/// Built-in strategy, or one with a domain prefix.
///
/// Upstream: coordination.ValidateCoordinatedLeaseStrategy
pub(super) fn validate_coordinated_lease_strategy(strategy: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = strategy.text();
    // kube-apiserver reports the path `strategy.strategy`.
    let error_path = strategy.error_path("strategy");
    let field = error_path.with_value(strategy.value());

    if text.contains('/') {
        errors.extend(field.each_invalid(names::qualified_name(text)));
    } else if text != OLDEST_EMULATION_VERSION {
        errors.push(field.not_supported(&[OLDEST_EMULATION_VERSION]));
    }
}
