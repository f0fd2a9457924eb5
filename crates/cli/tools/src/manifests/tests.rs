//! Forms of manifests, and the arguments that name them. Kustomizations, URLs and standard input need a process:
//! see `tests/clients/dev/load.rs`.

use super::*;
use std::fs;
use std::path::Path;

/// Not `json!`, because `name` may have escapes that must stay.
fn json(name: &str) -> String {
    r#"{"apiVersion":"v1","kind":"A","metadata":{"name":"NAME"}}"#.replace("NAME", name)
}

fn yaml(name: &str) -> String {
    format!("apiVersion: v1\nkind: A\nmetadata: {{name: {name}}}\n")
}

/// Location and name of each object.
fn found(bytes: impl AsRef<[u8]>) -> Vec<String> {
    let manifests = documents::objects("f", bytes.as_ref()).unwrap();
    manifests.iter().map(|manifest| format!("{} {}", manifest.location, manifest.object.name())).collect()
}

fn error(text: &str) -> String {
    of_text("f", text).unwrap_err().to_string()
}

#[test]
fn request_body_is_the_same_object_in_yaml() {
    let object = Value::from([("text", "a\u{7f}b\u{85}c\u{fffe}\u{ffff}".into())]);
    let read = pintle_schema::yaml::first_document(&request_body(&object)).unwrap();
    assert_eq!(read.parsed.value, object);
}

#[test]
fn documents_and_lists_are_read_in_the_encodings_of_all_systems() {
    let text = "# nothing\r\n---\r\napiVersion: v1\r\nkind: A\r\nmetadata: {name: a}\r\n--- # next\r\n\
        kind: List\r\nitems: [{apiVersion: v1, kind: B, metadata: {name: b}}]\r\n---\r\n";
    let marked = format!("\u{feff}{text}");
    let little_endian: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big_endian: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
    let latin1 = [b"# caf\xe9 ", text.as_bytes()].concat();
    let classic_mac = text.replace('\n', "");

    for bytes in
        [text.as_bytes(), marked.as_bytes(), &little_endian, &big_endian, &latin1, classic_mac.as_bytes()]
    {
        assert_eq!(found(bytes), ["f:2 a", "f:6 b"]);
    }
}

#[test]
fn objects_without_a_separator_are_all_read() {
    let text = format!("{}\n{}\n...\n{}", json("a"), json("b"), json("c"));

    assert_eq!(found(text), ["f:1 a", "f:2 b", "f:4 c"]);
    assert_eq!(found(json("a") + &json("b")), ["f:1 a", "f:1 b"]);
}

#[test]
fn json_may_have_escapes_that_yaml_lacks_and_be_followed_by_yaml() {
    let text = format!("\u{feff}\n{}\n---\n{}", json(r"\ud83c\udf72").replace(',', ",\n\t"), yaml("b"));

    assert_eq!(found(text), ["f:2 \u{1f372}", "f:5 b"]);
}

#[test]
fn separator_may_be_followed_by_a_comment_or_a_byte_order_mark() {
    let text = format!("{}---# next\n{}---\n\u{feff}{}", yaml("a"), yaml("b"), yaml("c"));

    assert_eq!(found(text), ["f:1 a", "f:4 b", "f:8 c"]);
}

#[test]
fn items_get_the_kind_of_their_list_at_any_level() {
    let text = "kind: List\nitems: [{apiVersion: v1, kind: PodList, items: [{metadata: {name: a}}]}]";

    let manifests = of_text("f", text).unwrap();

    let [Manifest { object, .. }] = &manifests[..] else { panic!("{manifests:?}") };
    assert_eq!([object.api_version(), object.kind(), object.name()], ["v1", "Pod", "a"]);
}

#[test]
fn named_object_with_items_is_no_list() {
    assert_eq!(found(yaml("a") + "items: [soup]"), ["f:1 a"]);
}

#[test]
fn errors_have_the_line_in_the_file() {
    assert_eq!(error("\n---\napiVersion: v1\nkind: A\n"), "f:2: the object has no metadata.name");
    assert_eq!(error("kind: List\nitems: {a: b}"), "f:1: the object has no apiVersion");
    assert_eq!(error(&yaml("2024")), "f:1: metadata.name is not a string; put it in quotes");
    assert!(error("[{}]").starts_with("f:1: expected an object"));
    assert!(error("\n\n\n---\na: b\n c: d\n").contains("line 6"));

    let error = error(&(json("a") + "\n{\"a\": 1\n\"b\": 2}"));
    assert!(error.contains("json: expected `,` or `}` at line 3"), "{error}");
}

#[test]
fn urls_are_named_without_secrets() {
    let name = |url: &str| sources::name(Path::new(url));

    assert_eq!(name("https://me:se,cret@example.com:1/a.yaml?token=se,cret"), "https://example.com:1/a.yaml");
    assert_eq!(name("ftp://me:secret@example.com/a.yaml"), "ftp://example.com/a.yaml");
    assert_eq!(name("git+https://me:secret@example.com/a"), "git+https://example.com/a");
    assert_eq!(name("http://example.com?secret"), "http://example.com");
    assert_eq!(name("https://me:se/cret@example.com/a.yaml"), "https://...");
    assert_eq!(name("https://[::1]/chart@1/a.yaml"), "https://[::1]/chart@1/a.yaml");
}

#[test]
fn kustomization_of_another_api_group_is_a_manifest() {
    let directory = tempfile::tempdir().unwrap();
    let top = directory.path();
    let file = top.join("kustomization.yaml");
    let text = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: apps}";
    fs::write(&file, text).unwrap();
    fs::write(top.join("kustomization.old.yaml"), "resources: []").unwrap();

    for source in [file, top.to_owned()] {
        let manifests = read(&[source]).unwrap();

        let names: Vec<&str> = manifests.iter().map(|manifest| manifest.object.name()).collect();
        assert_eq!(names, ["apps"]);
    }
}

#[test]
fn arguments_are_directories_patterns_and_lists() {
    let directory = tempfile::tempdir().unwrap();
    let top = directory.path();
    fs::create_dir_all(top.join("below")).unwrap();
    for (file, name) in
        [("a.yaml", "a"), ("b,[1].yml", "b"), ("below/c.JSON", "c"), ("d.txt", "d"), (".e.yaml", "e")]
    {
        fs::write(top.join(file), json(name)).unwrap();
    }
    fs::write(top.join("empty.yaml"), "# nothing").unwrap();

    let read = |arguments: &[&str]| {
        let in_top = |argument: &&str| PathBuf::from(argument.replace('~', top.to_str().unwrap()));
        let manifests = read(&arguments.iter().map(in_top).collect::<Vec<_>>());
        match manifests {
            Ok(manifests) => manifests.iter().map(|manifest| manifest.object.name()).collect(),
            Err(error) => error.to_string(),
        }
    };
    assert_eq!(read(&["~"]), "abc");
    assert_eq!(read(&["~/b,[1].yml"]), "b");
    assert_eq!(read(&["~/d.txt,~/a.yaml"]), "da");
    assert_eq!(read(&["~/[a-b]*.y*ml", "~/*/?.JSON"]), "abc");
    assert_eq!(read(&["~/empty.yaml", "~/a.yaml"]), "a");
    assert!(read(&["~/empty.yaml"]).contains("empty.yaml: no objects found"));
    assert!(read(&["~/*.missing"]).contains("*.missing: No such file"));
}
