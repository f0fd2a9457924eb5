//! Tests of the table and of the flag. `tests/api/feature_gates` has the effects of the gates.

use super::*;

fn resolve(settings: &[(&str, bool)]) -> ResolvedGates {
    let mut flag = GateFlag::default();
    for (name, is_enabled) in settings {
        flag.set(name, *is_enabled);
    }
    flag.resolve()
}

#[test]
fn each_gate_has_its_own_state() {
    for &gate in Gate::ALL {
        let gates = FeatureGates::default().with(gate, !gate.is_enabled_by_default());
        let is_switched = |other: &&Gate| gates.is_enabled(**other) != other.is_enabled_by_default();
        assert_eq!(Gate::ALL.iter().filter(is_switched).collect::<Vec<_>>(), [&gate]);
        assert_eq!(gates.with(gate, gate.is_enabled_by_default()), FeatureGates::default());
    }
}

#[test]
fn defaults_and_gates_of_other_components_cause_no_warning() {
    assert_eq!(resolve(&[]).gates, FeatureGates::default());

    let resolved = resolve(&[
        ("SidecarContainers", true),
        ("CBORServingAndStorage", false),
        ("RotateKubeletServerCertificate", false),
        ("CustomCPUCFSQuotaPeriod", true),
        ("WatchListClient", false),
        ("UnauthenticatedHTTP2DOSMitigation", true),
    ]);

    assert_eq!(resolved.warnings, [""; 0]);
    assert!(!resolved.gates.is_enabled(Gate::RotateKubeletServerCertificate));
}

#[test]
fn settings_without_effect_cause_a_warning_and_change_nothing() {
    for (name, is_enabled) in [
        ("Nonsense", true),
        ("SidecarContainers", false),
        ("CBORServingAndStorage", true),
        ("StructuredAuthenticationConfigurationJWKSMetrics", true),
        ("OpenAPIEnums", false),
        ("APIServingWithRoutine", true),
    ] {
        let resolved = resolve(&[(name, is_enabled)]);

        assert_eq!(resolved.gates, FeatureGates::default(), "{name}");
        assert!(matches!(&resolved.warnings[..], [only] if only.starts_with(name)), "{resolved:?}");
    }
}

#[test]
fn disabling_a_locked_privilege_is_an_error() {
    for name in ["DRAAdminAccess", "ProcMountType", "UserNamespacesSupport"] {
        let resolved = resolve(&[(name, false)]);
        assert!(matches!(&resolved.errors[..], [only] if only.starts_with(name)), "{resolved:?}");
        assert_eq!(resolve(&[(name, true)]).errors, [""; 0]);
    }

    let others = [("AllAlpha", true), ("AllBeta", false), ("SidecarContainers", false), ("Nonsense", false)];
    assert_eq!(resolve(&others).errors, [""; 0]);
}

#[test]
fn partly_implemented_gate_warns_and_is_not_reported_as_enabled() {
    let resolved = resolve(&[("CoordinatedLeaderElection", true)]);
    assert!(resolved.gates.is_enabled(Gate::CoordinatedLeaderElection));
    assert!(!Gate::CoordinatedLeaderElection.is_in_effect(resolved.gates));
    assert_eq!(resolved.warnings.len(), 1);
}

#[test]
fn name_wins_over_stage_and_the_last_setting_wins() {
    let resolved = resolve(&[
        ("HPAScaleToZero", true),
        ("HPAScaleToZero", false),
        ("AllAlpha", true),
        ("AllBeta", false),
        ("EnvFiles", true),
    ]);

    let gates = resolved.gates;
    assert!(gates.is_enabled(Gate::ContainerStopSignals) && !gates.is_enabled(Gate::HPAScaleToZero));
    assert!(gates.is_enabled(Gate::EnvFiles) && !gates.is_enabled(Gate::HostnameOverride));
    assert!(gates.is_enabled(Gate::DRAPrioritizedList), "stable gates belong to neither stage");
}

#[test]
fn gate_is_disabled_with_its_dependencies() {
    // It needs GangScheduling, which needs GenericWorkload.
    let resolved = resolve(&[("WorkloadAwarePreemption", true), ("GangScheduling", true)]);
    assert_eq!(resolved.gates, FeatureGates::default());
    let warning = "WorkloadAwarePreemption is disabled, because it depends on GenericWorkload";
    assert!(matches!(&resolved.warnings[..], [only] if only.starts_with(warning)), "{resolved:?}");

    let resolved = resolve(&[("DRAResourceClaimDeviceStatus", false)]);
    assert!(!resolved.gates.is_enabled(Gate::DRADeviceBindingConditions));
    assert!(resolved.gates.is_enabled(Gate::DRAResourceClaimGranularStatusAuthorization));
    assert_eq!(resolved.warnings.len(), 2);
}

#[test]
fn default_gates_give_the_default_roles() {
    let objects =
        |all: Vec<crate::BootstrapObject>| Vec::from_iter(all.into_iter().map(|default| default.object));
    assert_eq!(objects(bootstrap(FeatureGates::default())), objects(crate::bootstrap()));
}

#[test]
fn manual_names_each_gate_of_the_api_server() {
    let manual = include_str!("../../../../docs/reference/feature-gates.md");
    // The generated table has every gate, but not what it does.
    let (manual, _) = manual.split_once("\n## All gates\n").unwrap();

    for gate in Gate::ALL {
        let is_named = manual.contains(&format!("`{}`", gate.name()));
        let is_optional = matches!(gate.definition().support, Support::Locked | Support::Elsewhere);
        assert!(is_named || is_optional, "{gate:?}");
    }
}
