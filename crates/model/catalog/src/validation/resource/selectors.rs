//! Selectors of devices: CEL expressions on the variable `device`.

use super::requests::{ITEMS_MAX, TEXT_MAX};
use super::validate_slice;
use crate::feature_gates::{FeatureGates, Gate, default_gates};
use crate::validation::expressions::{compatibility, stored_expressions};
use pintle_cel::{Environment, Fields, ObjectType, SizeEstimate, SizeOf, Type};
use pintle_meta::{EffectiveVersion, KubernetesVersion, Str, Value};
use pintle_schema::validation::{ErrorList, FieldValue};
use std::sync::Arc;

/// Highest estimated cost of an expression.
///
/// See upstream: resource.CELSelectorExpressionMaxCost
const COST_MAX: u64 = 1_000_000;

/// Gates for stored device selectors, which may use all libraries, and features that have been turned off since.
pub fn gates_of_stored_selectors() -> FeatureGates {
    // Later versions estimate some costs higher, which must not block the updates of an object.
    let emulation = KubernetesVersion::DEFAULT;
    let gates = default_gates(EffectiveVersion { emulation, min_compatibility: KubernetesVersion::NEWEST });
    gates.with(Gate::DRAConsumableCapacity, true).with(Gate::DRAListTypeAttributes, true)
}

/// `old` is the object that an update replaces. Its expressions are not new.
///
/// Upstream: resource.validateSelectorSlice, resource.validateSelector, resource.validateCELSelector
pub(super) fn validate_selectors(
    selectors: &FieldValue<'_>,
    old: Option<&Value>,
    gates: FeatureGates,
    errors: &mut ErrorList,
) {
    validate_slice(selectors, ITEMS_MAX, errors, |selector, errors| {
        let cel = selector.get("cel");
        let expression = cel.get("expression");
        if !cel.is_set() {
            errors.push(cel.required(""));
        } else if expression.byte_len() > TEXT_MAX {
            errors.push(expression.too_long(TEXT_MAX));
        } else {
            validate_cel_selector(&expression, Device { gates }, old, errors);
        }
    });
}

/// See upstream: dynamic-resource-allocation/cel.compiler.CompileCELExpression
fn validate_cel_selector(
    expression: &FieldValue<'_>,
    device: Device,
    old: Option<&Value>,
    errors: &mut ErrorList,
) {
    let program = match device.environment(old).compile(expression.text()) {
        Ok(program) => program,
        Err(error) => {
            errors.push(expression.invalid(format!("compilation failed: {error}")));
            return;
        }
    };

    // The type of an attribute is not known yet, and it may be a boolean.
    let may_be_bool = match program.ty() {
        Type::Bool | Type::Any => true,
        Type::Dyn => device.has_lists(),
        _ => false,
    };
    if !may_be_bool {
        let detail = format!("must evaluate to bool or the unknown type, not {}", program.ty());
        errors.push(expression.invalid(detail));
        return;
    }

    // An earlier release may have estimated the cost of a stored expression differently.
    if program.estimate_cost(&device).max > COST_MAX && !stored_expressions(old).contains(&expression.text())
    {
        errors.push(expression.forbidden("too complex, exceeds cost limit"));
    }
}

/// The variable `device`. Its attributes and capacities are in maps by domain and name.
#[derive(Clone, Copy, Debug)]
struct Device {
    gates: FeatureGates,
}

impl Device {
    /// See upstream: dynamic-resource-allocation/cel.newCompiler
    fn environment(self, old: Option<&Value>) -> Environment {
        let device = ObjectType { name: "kubernetes.DRADevice".into(), fields: Arc::new(self) };
        let environment = Environment::kubernetes()
            .with_compatibility(compatibility(self.gates, old))
            .with_bindings()
            .with_variable("device", Type::Object(device));
        if self.has_lists() { environment.with_includes() } else { environment }
    }

    /// Whether attributes may be lists.
    fn has_lists(self) -> bool {
        self.gates.is_enabled(Gate::DRAListTypeAttributes)
    }
}

impl Fields for Device {
    fn field(&self, name: &str) -> Option<Type> {
        let by_domain = |value| Type::map(Type::String, Type::map(Type::String, value));
        Some(match name {
            "driver" => Type::String,
            "allowMultipleAllocations" if self.gates.is_enabled(Gate::DRAConsumableCapacity) => Type::Bool,
            "attributes" if self.has_lists() => by_domain(Type::Dyn),
            "attributes" => by_domain(Type::Any),
            "capacity" => by_domain(Type::opaque("kubernetes.Quantity")),
            _ => return None,
        })
    }
}

/// See upstream: dynamic-resource-allocation/cel.sizeEstimator.EstimateSize
impl SizeOf for Device {
    fn size_of(&self, path: &[Str]) -> Option<SizeEstimate> {
        let path: Vec<&str> = path.iter().map(Str::as_str).collect();
        // Upstream's limits: 63 bytes of a driver or domain, 32 entries or bytes of a name, 64 bytes of a value.
        let max = match path[..] {
            ["device", "driver" | "attributes" | "capacity", "@keys"] => 63,
            ["device", "driver"] => 63,
            ["device", "allowMultipleAllocations"] => 1,
            ["device", "attributes" | "capacity"] => 32,
            ["device", "attributes" | "capacity", "@items" | "@values"] => 32,
            ["device", "attributes" | "capacity", "@items" | "@values", "@keys"] => 32,
            ["device", "attributes", "@items" | "@values", _] => 64,
            ["device"] | ["device", "capacity", "@items" | "@values", "@items" | "@values"] => 0,
            _ => return None,
        };
        Some(SizeEstimate { min: 0, max })
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::check_create;
    use pintle_testkit::{json_text, quoted};

    fn check(expression: &str, error: Option<&str>) {
        let object = json_text!({
            "metadata": {"name": "a"}, "spec": {"selectors": [{"cel": {"expression": quoted!("{expression}")}}]}
        });
        let error = error.map(|error| format!("spec.selectors[0].cel.expression: {error}"));
        check_create("resource.k8s.io/v1/DeviceClass", &object, error.as_deref().as_slice());
    }

    #[test]
    fn expressions_select_devices() {
        for valid in [
            "device.driver == 'gpu.example.com'",
            "device.attributes['gpu.example.com'].model.startsWith('A')",
            "device.capacity['gpu.example.com'].memory.compareTo(quantity('16Gi')) >= 0",
            "cel.bind(gpu, device.attributes['gpu.example.com'], gpu.fast && gpu.new)",
            "device.attributes['gpu.example.com'].fast",
        ] {
            check(valid, None);
        }

        check(
            "device.name == 'a'",
            Some(
                "Invalid value: \"device.name == 'a'\": compilation failed: ERROR: <input>:1:7: undefined field 'name'\n \
                 | device.name == 'a'\n | ......^",
            ),
        );
        check(
            "device.driver",
            Some("Invalid value: \"device.driver\": must evaluate to bool or the unknown type, not string"),
        );

        let loops = ["a", "b", "c", "d"].map(|name| format!("device.attributes.all({name}, ")).concat();
        check(&format!("{loops}a + b + c == d))))"), Some("Forbidden: too complex, exceeds cost limit"));
    }
}
