//! Generates the table of all gates in `docs/reference/feature-gates.md`.

use super::history::{History, Stage};
use super::{Gate, Support};
use pintle_meta::{EffectiveVersion, KubernetesVersion};
use pintle_testkit::generated_page;

const LEGEND: &str =
    "\"same\" repeats the cell to its left. An empty cell means that the version lacks the gate.";

#[test]
fn feature_gate_reference_is_current() {
    let versions: Vec<String> = KubernetesVersion::served().map(|version| version.to_string()).collect();
    let mut table = format!("| gate | {} | in Pintle | depends on |\n", versions.join(" | "));
    table.push_str(&format!("|---|{}---|---|", "---|".repeat(versions.len())));
    for gate in Gate::ALL {
        table.push('\n');
        table.push_str(&row(*gate));
    }

    generated_page::assert_current(
        "feature-gates.md",
        &["## All gates".to_owned(), LEGEND.to_owned(), table],
    );
}

fn row(gate: Gate) -> String {
    let states = Vec::from_iter(KubernetesVersion::served().map(|version| state(gate, version)));
    // Only changes are spelled out, so that they stand out.
    let mut cells = vec![states[0].as_str()];
    for (earlier, state) in states.iter().zip(&states[1..]) {
        cells.push(if state == earlier && !state.is_empty() { "same" } else { state });
    }
    let states = cells.join(" | ");

    let definition = gate.definition();
    let support = match definition.support {
        Support::Switchable => "can be switched",
        Support::Locked => "locked",
        Support::Elsewhere => "for other components",
        Support::Missing => "not implemented",
        Support::MissingSince(first) => &format!("can be switched; not implemented since {first}"),
        Support::AlwaysOn => "always on",
        Support::Internal => "no effect",
    };

    let dependencies = definition.dependencies.iter().map(|dependency| format!("`{}`", dependency.name()));
    let dependencies = Vec::from_iter(dependencies).join(", ");
    format!("| `{}` | {states} | {support} | {dependencies} |", gate.name())
}

/// Stage, default and lock in kube-apiserver.
fn state(gate: Gate, version: KubernetesVersion) -> String {
    let Some(spec) = History::of(gate).at(EffectiveVersion::of(version)) else { return String::new() };

    let stage = match spec.stage {
        Stage::Alpha => "alpha",
        Stage::Beta => "beta",
        Stage::Stable => "stable",
        Stage::Deprecated => "deprecated",
    };
    let default = if spec.default { "on" } else { "off" };
    let lock = if spec.is_locked { ", locked" } else { "" };
    format!("{stage}, {default}{lock}")
}
