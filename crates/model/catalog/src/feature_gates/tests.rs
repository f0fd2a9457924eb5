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
    let settings = [("DynamicResourceAllocation", false), ("ProcMountType", false)];

    let old = resolve_as(34, &settings);
    assert_eq!(old.errors, [""; 0]);
    for gate in [Gate::DynamicResourceAllocation, Gate::DRAPrioritizedList, Gate::ProcMountType] {
        assert!(!old.gates.is_enabled(gate), "{gate:?}");
    }

    let new = resolve_as(35, &settings);
    assert!(new.gates.is_enabled(Gate::DRAPrioritizedList) && !new.gates.is_enabled(Gate::ProcMountType));
    let warning =
        "DynamicResourceAllocation=false has no effect: Kubernetes 1.35 has locked the gate to its default";
    assert_eq!(new.warnings, [warning]);
}

#[test]
fn version_knows_neither_later_nor_removed_gates() {
    let settings = [("GenericWorkload", true), ("LoadBalancerIPMode", true)];

    let old = resolve_as(34, &settings);
    assert!(!old.gates.is_enabled(Gate::GenericWorkload));
    assert_eq!(old.warnings, ["GenericWorkload has no effect: Kubernetes 1.34 has no such gate"]);

    let new = resolve_as(35, &settings);
    assert!(new.gates.is_enabled(Gate::GenericWorkload));
    assert_eq!(new.warnings, ["LoadBalancerIPMode has no effect: Kubernetes 1.35 has no such gate"]);
}

#[test]
fn gate_whose_api_a_version_has_replaced_stays_off_with_a_warning() {
    let settings = [("GenericWorkload", true)];
    assert!(resolve_as(36, &settings).gates.is_enabled(Gate::GenericWorkload));

    let resolved = resolve_as(37, &settings);
    let warning =
        "GenericWorkload=true has no effect: the feature is not implemented as Kubernetes 1.37 has it";
    assert_eq!(resolved.warnings, [warning]);
    assert!(!resolved.gates.is_enabled(Gate::GenericWorkload));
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
