//! Generates cases. The seed and the number of a case determine it, for one version of kube-apiserver.

mod grammar;
mod openapi;
mod sequences;
mod values;

use crate::args::Args;
use crate::case::{Case, Step};
use crate::{Fallible, tree};
use clap::ValueEnum;
use grammar::Grammar;
use openapi::{OpenApi, Resource};
use pintle_meta::{Object, Value};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use sequences::Sequence;
use values::Values;

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(crate) enum Generator {
    /// Objects of built-in kinds with one fault, created in a dry run
    Objects,
    /// Updates of an object and its subresources, then its deletion
    Updates,
    /// JSON, merge and strategic merge patches
    Patches,
    /// Applies and updates by several field managers
    Applies,
    /// Life cycles that need matching values: resizes, evictions, Service types, Job status
    Scenarios,
    /// Lists with valid and invalid selectors, pages and tables, and deletions of collections
    Reads,
    /// The events of a sequence of writes, with and without selectors
    Watches,
    /// CRDs with generated schemas and CEL rules, created in a dry run
    Schemas,
    /// CRDs, and applies, updates and patches of their objects
    Crds,
    /// CRDs with two versions, and writes and reads of their objects in both
    Versions,
    /// Validating admission policies, and requests that they match
    Validations,
    /// Mutating admission policies, and requests that they match; needs kube-apiserver 1.36
    Mutations,
}

impl Generator {
    /// Share of the cases; lower for those that take longer.
    fn weight(self) -> u32 {
        match self {
            Generator::Objects => 50,
            Generator::Schemas => 12,
            Generator::Updates | Generator::Patches | Generator::Applies => 8,
            Generator::Scenarios | Generator::Reads => 4,
            Generator::Watches | Generator::Crds | Generator::Versions => 2,
            Generator::Validations | Generator::Mutations => 1,
        }
    }
}

pub(crate) struct Generators {
    selected: Vec<Generator>,
    /// Selected kinds; empty for all.
    kinds: Vec<String>,
    grammar: Grammar,
    openapi: OpenApi,
}

impl Generators {
    pub(crate) fn new(openapi: &Value, args: &Args) -> Fallible<Generators> {
        let openapi = OpenApi::new(openapi);
        if let Some(kind) = args.kinds.iter().find(|kind| !openapi.has_kind(kind)) {
            return Err(format!("kube-apiserver serves no kind {kind}").into());
        }

        let mut selected = args.generators.clone();
        if selected.is_empty() {
            selected = Generator::value_variants().to_vec();
        }
        if !openapi.has_kind("MutatingAdmissionPolicy") {
            selected.retain(|generator| *generator != Generator::Mutations);
        }
        if selected.is_empty() {
            return Err("this kube-apiserver does not serve mutating admission policies".into());
        }
        Ok(Generators { selected, kinds: args.kinds.clone(), grammar: Grammar::read()?, openapi })
    }

    pub(crate) fn case(&self, seed: u64, index: u64) -> Case {
        let rng = StdRng::seed_from_u64(seed.rotate_left(32) ^ index);
        let mut values = Values { grammar: &self.grammar, openapi: &self.openapi, rng };
        let chosen = self.selected.choose_weighted(&mut values.rng, |generator| generator.weight());
        let generator = *chosen.expect("at least one generator is selected");

        let steps = match generator {
            Generator::Objects => self.sequence(values, "object").dry_run(),
            Generator::Updates => self.sequence(values, "storedObject").updates(),
            Generator::Patches => self.sequence(values, "storedObject").patches(),
            Generator::Applies => self.sequence(values, "storedObject").applies(),
            Generator::Scenarios => Step::all_in(&values.expand("scenario")),
            Generator::Reads => self.sequence(values, "storedObject").reads(),
            Generator::Watches => self.sequence(values, "storedObject").watches(),
            Generator::Schemas => Step::all_in(&values.expand("schemaCase")),
            Generator::Crds => custom_resource(values),
            Generator::Versions => Step::all_in(&values.expand("versionsCase")),
            Generator::Validations => Step::all_in(&values.expand("validationCase")),
            Generator::Mutations => Step::all_in(&values.expand("mutationCase")),
        };
        Case { origin: format!("{generator:?}").to_lowercase(), steps }
    }

    /// Starts a sequence with a valid object of a kind that is selected and served. If the rule has none, any
    /// served kind will do.
    fn sequence<'a>(&'a self, mut values: Values<'a>, rule: &str) -> Sequence<'a> {
        const ATTEMPTS_MAX: usize = 5000;
        for attempt in 0.. {
            let object = values.expand(rule);
            let is_selected = self.kinds.is_empty() || self.kinds.iter().any(|kind| kind == object.kind());
            if let Some(resource) = self.openapi.resource(&object)
                && (is_selected || attempt > ATTEMPTS_MAX)
            {
                return Sequence::new(values, resource, object);
            }
        }
        unreachable!("the range has no end")
    }
}

/// A CRD, and writes of one of its objects.
fn custom_resource(mut values: Values<'_>) -> Vec<Step> {
    let crd = values.expand("crd");
    let group = crd.text_at(&["spec", "group"]);
    let version = &crd.items_at(&["spec", "versions"])[0];
    let resource = Resource {
        collection: format!("/apis/{group}/v1/namespaces/{{namespace}}/widgets"),
        subresources: tree::children(&version["subresources"]).into_iter().map(|(name, _)| name).collect(),
        schema: version["schema"]["openAPIV3Schema"].clone(),
    };

    let mut object = values.expand("customObject");
    if values.rng.random_bool(0.9) {
        let spec = values.valid(&resource.schema["properties"]["spec"], "spec", 0);
        tree::set(&mut object, &["spec"], spec);
    }

    let mut steps =
        vec![Step::new("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd.clone())];
    steps.extend(Sequence::new(values, resource, object).custom());
    steps
}
