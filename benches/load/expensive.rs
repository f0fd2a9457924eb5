//! Small requests that keep a server busy for long. All writes are dry runs, so they can be repeated.

use crate::client::Client;
use crate::crds::{self, GROUP};
use crate::failure::Failure;
use crate::manifests::{manifest, set};
use crate::objects::labels;
use crate::retry::retry;
use clap::ValueEnum;
use pintle_meta::value::to_json;
use pintle_soak::Call;
use pintle_soak::media_type::JSON_PATCH;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::ops::Range;

pub(crate) const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
/// Number of objects that a selector is matched against.
const OBJECTS: usize = 200;

/// What makes a request expensive.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Expense {
    /// A string that the pattern of its CRD checks for long
    Patterns,
    /// A list whose validation rule compares each item with each other
    Cel,
    /// A JSON patch that doubles a value many times
    Patches,
    /// YAML whose aliases make it almost a hundred times as large
    Aliases,
    /// Many empty items, each of which gets a long default
    Defaults,
    /// A list with thousands of requirements in its label selector
    Selectors,
    /// A watch of a table, each of whose columns searches a long list
    Columns,
}

/// Makes the requests for one namespace.
pub(crate) struct Generator {
    collection: String,
    random: StdRng,
}

impl Expense {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Expense::Patterns => "patterns",
            Expense::Cel => "cel",
            Expense::Patches => "patches",
            Expense::Aliases => "aliases",
            Expense::Defaults => "defaults",
            Expense::Selectors => "selectors",
            Expense::Columns => "columns",
        }
    }
}

impl Generator {
    /// Creates the CRD and the objects that the requests need.
    pub(crate) async fn set_up(
        client: &mut Client,
        namespace: &str,
        seed: u64,
    ) -> Result<Generator, Failure> {
        let text = include_str!("manifests/expensive-crd.json").replace(r#""$zeros""#, &repeated("0", 200));
        let column = r#"{"name":"Found","type":"string","jsonPath":".free[?(@.a=='x')].a"}"#;
        let mut crd = manifest(&text.replace(r#""$columns""#, &repeated(column, 2_000)));
        set(&mut crd, &["metadata", "labels"], labels());
        client.ensure(&Call::create(crds::PATH, &String::from_utf8_lossy(&to_json(&crd)))).await?;

        let collection = format!("/apis/{GROUP}/v1/namespaces/{namespace}/expenses");
        for number in 0..OBJECTS {
            let create = Call::create(&collection, &object(&format!("e{number}"), r#""free":[0]"#));
            // The CRD may not be established yet.
            retry(async || client.ensure(&create).await).await?;
        }

        let list = format!(r#""free":[{}]"#, repeated(r#"{"a":"y"}"#, 5_000));
        client.ensure(&Call::create(&collection, &object("long", &list))).await?;
        Ok(Generator { collection, random: StdRng::seed_from_u64(seed) })
    }

    /// A request that succeeds, or that the server finds invalid after it has done the work.
    pub(crate) fn request(&mut self, expense: Expense) -> Call {
        match expense {
            Expense::Patterns => {
                let length = self.size(6_000..10_000);
                let letter = |_| if self.random.random() { 'a' } else { 'c' };
                let text: String = (0..length).map(letter).collect();
                self.create(&format!(r#""text":"{text}""#))
            }
            Expense::Cel => {
                let numbers = repeated("1", self.size(250..300));
                self.create(&format!(r#""numbers":[{numbers}]"#))
            }
            Expense::Patches => {
                let copies = repeated(r#"{"op":"copy","from":"/free","path":"/free/-"}"#, self.size(17..19));
                Call::patch(format!("{}/e0?dryRun=All", self.collection), JSON_PATCH, format!("[{copies}]"))
            }
            Expense::Aliases => {
                let aliases = repeated("*a", self.size(3_000..4_000));
                let create = self.create(&format!(r#""free": [&a [{}],{aliases}]"#, repeated("0", 80)));
                Call { content_type: "application/yaml", ..create }
            }
            Expense::Defaults => {
                let items = repeated("{}", self.size(1_500..2_500));
                self.create(&format!(r#""items":[{items}]"#))
            }
            Expense::Selectors => {
                let absent_keys = (0..self.size(7_000..9_000)).map(|number| format!("!k{number}"));
                let selector = absent_keys.collect::<Vec<_>>().join(",");
                Call::get(format!("{}?labelSelector={selector}", self.collection))
            }
            Expense::Columns => {
                let query = "watch=true&timeoutSeconds=1&fieldSelector=metadata.name%3Dlong";
                Call::get(format!("{}?{query}", self.collection)).accept(TABLE)
            }
        }
    }

    fn size(&mut self, sizes: Range<usize>) -> usize {
        self.random.random_range(sizes)
    }

    fn create(&self, field: &str) -> Call {
        Call::create(format!("{}?dryRun=All", self.collection), &object("new", field))
    }
}

fn object(name: &str, field: &str) -> String {
    format!(r#"{{"apiVersion":"{GROUP}/v1","kind":"Expense","metadata":{{"name":"{name}"}},{field}}}"#)
}

/// The item this many times, with commas between.
pub(crate) fn repeated(item: &str, count: usize) -> String {
    vec![item; count].join(",")
}
