//! Generates the table of all gates in `docs/reference/feature-gates.md`.

use super::{Gate, Stage, Support};
use pintle_testkit::generated_page;

#[test]
fn feature_gate_reference_is_current() {
    let mut table = "| gate | stage | default in kube-apiserver | in Pintle | depends on |\n".to_owned();
    table.push_str("|---|---|---|---|---|");
    for gate in Gate::ALL {
        table.push('\n');
        table.push_str(&row(*gate));
    }

    generated_page::assert_current("feature-gates.md", &["## All gates".to_owned(), table]);
}

fn row(gate: Gate) -> String {
    let definition = gate.definition();
    let stage = match definition.stage {
        Stage::Alpha => "alpha",
        Stage::Beta => "beta",
        Stage::Stable => "stable",
        Stage::Deprecated => "deprecated",
    };
    let default = if definition.default { "on" } else { "off" };
    let support = match definition.support {
        Support::Switchable => "can be switched",
        Support::Locked => "locked",
        Support::Elsewhere => "for other components",
        Support::Without(part) => &format!("partly implemented: {part}"),
        Support::Missing => "not implemented",
        Support::AlwaysOn => "always on",
        Support::Internal => "no effect",
    };

    let dependencies = definition.dependencies.iter().map(|dependency| format!("`{}`", dependency.name()));
    let dependencies = Vec::from_iter(dependencies).join(", ");
    format!("| `{}` | {stage} | {default} | {support} | {dependencies} |", gate.name())
}
