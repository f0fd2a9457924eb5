//! Flags after the type and number of a field:
//!
//! ```text
//! empty | zero        omitempty, omitzero        ptr | req           Go pointer; required in OpenAPI
//! as=GONAME           go=GOTYPE                  default=JSON        enum=A|B (%20 is a space, "" an empty string)
//! list=atomic|set|map:KEY,KEY                    members=atomic|granular
//! boxed               list with its own message in protobuf
//! patch=merge,retainKeys:KEY
//! ```

use pintle_meta::value::parse;
use pintle_meta::{Str, Value};
use pintle_schema::types::{ListMarker, MapMarker, Omit, Patch};

/// Flags of a field.
pub(super) struct Flags {
    pub(super) omit: Omit,
    pub(super) pointer: bool,
    pub(super) required: bool,
    pub(super) go_name: Option<Str>,
    pub(super) go_type: Option<Str>,
    pub(super) default: Option<Value>,
    pub(super) allowed: Vec<Str>,
    pub(super) list_marker: ListMarker,
    pub(super) boxed: bool,
    pub(super) map_marker: MapMarker,
    pub(super) patch: Patch,
}

impl Flags {
    pub(super) fn read<'a>(words: impl Iterator<Item = &'a str>) -> Flags {
        let mut flags = Flags {
            omit: Omit::Never,
            pointer: false,
            required: false,
            go_name: None,
            go_type: None,
            default: None,
            allowed: Vec::new(),
            list_marker: ListMarker::default(),
            boxed: false,
            map_marker: MapMarker::default(),
            patch: Patch::default(),
        };

        for word in words {
            flags.set(word);
        }
        flags
    }

    fn set(&mut self, word: &str) {
        match word.split_once('=').unwrap_or((word, "")) {
            ("empty", _) => self.omit = Omit::Empty,
            ("nil", _) => self.omit = Omit::Nil,
            ("zero", _) => self.omit = Omit::Zero,
            ("ptr", _) => self.pointer = true,
            ("req", _) => self.required = true,
            ("boxed", _) => self.boxed = true,
            ("as", name) => self.go_name = Some(name.into()),
            ("go", name) => self.go_type = Some(name.into()),
            ("default", json) => self.default = Some(parse(json.as_bytes()).expect("defaults are JSON")),
            ("enum", values) => {
                let word = |value: &str| value.replace("\"\"", "").replace("%20", " ").into();
                self.allowed = values.split('|').map(word).collect();
            }
            ("list", "atomic") => self.list_marker = ListMarker::Atomic,
            ("list", "set") => self.list_marker = ListMarker::Set,
            ("list", keys) => self.list_marker = ListMarker::Map(names(keys.trim_start_matches("map:"))),
            ("members", "atomic") => self.map_marker = MapMarker::Atomic,
            ("members", _) => self.map_marker = MapMarker::Granular,
            ("patch", patch) => self.patch = read_patch(patch),
            (other, _) => panic!("unknown flag {other:?}"),
        }
    }
}

fn read_patch(text: &str) -> Patch {
    let (strategies, key) = text.split_once(':').unwrap_or((text, ""));
    let has = |name: &str| strategies.split(',').any(|strategy| strategy == name);
    let merge = has("merge");
    let replace = has("replace");
    let retain_keys = has("retainKeys");
    Patch { merge, replace, retain_keys, key: key.into() }
}

/// Names in `a,b`.
pub(super) fn names(text: &str) -> Vec<Str> {
    text.split(',').filter(|name| !name.is_empty()).map(Str::from).collect()
}
