//! Tests of the table and of the flag. `tests/api/feature_gates` has the effects of the gates.

use super::*;
use pintle_meta::KubernetesVersion;

fn resolve(settings: &[(&str, bool)]) -> ResolvedGates {
    resolve_as(KubernetesVersion::DEFAULT.minor(), settings)
}

fn resolve_as(minor: u8, settings: &[(&str, bool)]) -> ResolvedGates {
    let mut flag = GateFlag::default();
    for (name, is_enabled) in settings {
        flag.set(name, *is_enabled);
    }
    flag.resolve(EffectiveVersion::of(KubernetesVersion::new(minor)))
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
fn settings_that_change_nothing_for_clients_cause_a_warning() {
    for name in ["StructuredAuthenticationConfigurationJWKSMetrics", "APIServingWithRoutine"] {
        let resolved = resolve(&[(name, true)]);

        assert_eq!((resolved.gates, resolved.errors.len()), (FeatureGates::default(), 0), "{name}");
        assert!(matches!(&resolved.warnings[..], [only] if only.starts_with(name)), "{resolved:?}");
    }

    let resolved = resolve(&[("AllAlpha", true), ("AllBeta", true)]);
    assert_eq!(resolved.errors, [""; 0]);
    assert!(resolved.warnings.iter().any(|warning| warning.starts_with("CBORServingAndStorage")));
}

#[test]
fn settings_that_can_not_be_honored_are_errors() {
    for (name, is_enabled) in [
        ("Nonsense", true),
        ("SidecarContainers", false),
        ("ProcMountType", false),
        ("CBORServingAndStorage", true),
        ("OpenAPIEnums", false),
    ] {
        let resolved = resolve(&[(name, is_enabled)]);
        assert!(matches!(&resolved.errors[..], [only] if only.contains(name)), "{resolved:?}");
    }
}

#[test]
fn gate_of_an_implemented_feature_has_no_warning() {
    let resolved = resolve(&[("CoordinatedLeaderElection", true)]);
    assert!(resolved.gates.is_enabled(Gate::CoordinatedLeaderElection));
    assert_eq!(resolved.warnings, [""; 0]);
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
fn gate_needs_its_dependencies() {
    // It needs GangScheduling, which needs GenericWorkload.
    let resolved = resolve(&[("WorkloadAwarePreemption", true), ("GangScheduling", true)]);
    let error = "WorkloadAwarePreemption depends on GenericWorkload, which is disabled";
    assert!(resolved.errors.iter().any(|found| found.starts_with(error)), "{resolved:?}");

    let resolved = resolve(&[("DRAResourceClaimDeviceStatus", false)]);
    assert!(!resolved.gates.is_enabled(Gate::DRADeviceBindingConditions));
    let protective = "DRAResourceClaimGranularStatusAuthorization";
    assert!(matches!(&resolved.errors[..], [only] if only.starts_with(protective)), "{resolved:?}");

    let resolved = resolve_as(34, &[("DynamicResourceAllocation", false)]);
    assert!(resolved.errors.is_empty() && !resolved.gates.is_enabled(Gate::DRAPrioritizedList));
}

#[test]
fn defaults_follow_the_version() {
    for (gate, defaults) in [
        (Gate::ImageVolume, [false, true, true]),
        (Gate::StrictIPCIDRValidation, [false, false, true]),
        (Gate::DRAResourceClaimGranularStatusAuthorization, [false, false, true]),
        (Gate::LoadBalancerIPMode, [true, true, true]),
    ] {
        let is_enabled = |minor| resolve_as(minor, &[]).gates.is_enabled(gate);
        assert_eq!([34, 35, 36].map(is_enabled), defaults, "{gate:?}");
    }

    for version in KubernetesVersion::served() {
        let resolved = resolve_as(version.minor(), &[]);
        assert_eq!(resolved.gates, default_gates(EffectiveVersion::of(version)));
        assert_eq!(resolved.warnings, [""; 0], "{version}");
    }
}

#[test]
fn gate_can_be_set_until_its_version_locks_it() {
    let settings = [("ProcMountType", false)];

    let old = resolve_as(35, &settings);
    assert_eq!(old.errors, [""; 0]);
    assert!(!old.gates.is_enabled(Gate::ProcMountType));

    let error = "ProcMountType=false can not be honored: Kubernetes 1.36 has locked the gate to its default; remove the setting";
    assert_eq!(resolve_as(36, &settings).errors, [error]);
}

#[test]
fn version_knows_neither_later_nor_removed_gates() {
    let settings = [("GenericWorkload", true), ("LoadBalancerIPMode", true)];

    for (minor, unknown) in [(34, "GenericWorkload"), (35, "LoadBalancerIPMode")] {
        let errors = resolve_as(minor, &settings).errors;
        assert!(
            matches!(&errors[..], [only] if only.contains(&format!("feature gate: {unknown};"))),
            "{errors:?}"
        );
    }
}

#[test]
fn gate_whose_api_a_version_has_replaced_is_an_error() {
    let settings = [("GenericWorkload", true)];
    assert!(resolve_as(36, &settings).gates.is_enabled(Gate::GenericWorkload));

    let errors = resolve_as(37, &settings).errors;
    assert!(
        matches!(&errors[..], [only] if only.contains("not implemented as Kubernetes 1.37 has it")),
        "{errors:?}"
    );
}

#[test]
fn stage_switches_use_the_stages_of_the_version() {
    let gates = resolve_as(34, &[("AllAlpha", true)]).gates;
    assert!(gates.is_enabled(Gate::StrictIPCIDRValidation) && !gates.is_enabled(Gate::GenericWorkload));
}

#[test]
fn gate_with_only_one_implemented_state_is_locked_in_each_version() {
    for &gate in Gate::ALL.iter().filter(|gate| gate.definition().support == Support::Locked) {
        for version in KubernetesVersion::served() {
            let spec = History::of(gate).at(EffectiveVersion::of(version));
            assert!(spec.is_none_or(|spec| spec.is_locked), "{gate:?} can be set in {version}");
        }
    }
}

#[test]
fn manual_names_each_gate_of_the_api_server() {
    let manual = include_str!("../../../../../docs/reference/feature-gates.md");
    // The generated table has every gate, but not what it does.
    let (manual, _) = manual.split_once("\n## All gates\n").unwrap();

    for gate in Gate::ALL {
        let is_named = manual.contains(&format!("`{}`", gate.name()));
        let is_optional = matches!(gate.definition().support, Support::Locked | Support::Elsewhere);
        assert!(is_named || is_optional, "{gate:?}");
    }
}
