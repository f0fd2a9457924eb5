//! Compares the tiny checkout with an edited copy.

use super::*;
use crate::go::testing::Tree;

const TYPES: &str = "staging/src/k8s.io/api/toys/v1/types.go";
const VALIDATION: &str = "pkg/apis/toys/validation/validation.go";
const REEL: &str = "vendor/example.org/go-reel/reel.go";

/// Lines of the tables, with single spaces.
fn rows_of(old: &Tree, new: &Tree, go: Vec<PathBuf>) -> Vec<String> {
    let args = Args { old: old.path().to_owned(), new: new.path().to_owned(), go };
    let text = compare(&args, old.path()).unwrap();
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// Lines that an edit adds to the tables, without headings and summary.
fn found(file: &str, old: &str, new: &str) -> Vec<String> {
    let before = Tree::new();
    let after = Tree::new();
    after.edit(file, old, new);

    let without_edit = rows_of(&before, &before, Vec::new());
    let mut rows = rows_of(&before, &after, Vec::new());
    rows.retain(|row| row.starts_with(char::is_lowercase) && !without_edit.contains(row));
    rows
}

#[test]
fn changed_validation_function_is_listed_beside_our_code() {
    let expected = format!("changed toys.ValidateKite crates/model/catalog/src/kite.rs:1 {VALIDATION}:4");
    assert_eq!(found(VALIDATION, "> 100", ">= 100"), [expected]);
}

#[test]
fn added_field_is_listed() {
    let field = r#"Lit *bool `json:"lit,omitempty" protobuf:"varint,4,opt,name=lit"`"#;
    let expected = format!("new toys/v1 KiteSpec.lit *bool omitempty #4 {TYPES}:22");
    assert_eq!(found(TYPES, "// Further fields.", field), [expected]);
}

#[test]
fn comments_and_layout_are_no_change() {
    let spread = "tooLong( // Why.\n\t\t\t\"meters\",\n\t\t) /* That is all. */\n";
    assert_eq!(found(VALIDATION, "tooLong(\"meters\")", spread), [""; 0]);
}

#[test]
fn renamed_function_is_removed() {
    let expected = [
        format!("removed toys.ValidateKite crates/model/catalog/src/kite.rs:1 {VALIDATION}:4"),
        format!("new CheckKite {VALIDATION}:4"),
    ];
    assert_eq!(found(VALIDATION, "func ValidateKite", "func CheckKite"), expected);
}

#[test]
fn validation_that_no_comment_names_is_listed() {
    assert_eq!(found(VALIDATION, "atMost(3", "atMost(4"), [format!("changed validateTails {VALIDATION}:11")]);
}

#[test]
fn type_stands_for_its_methods() {
    let expected =
        format!("changed reel.Reel crates/model/catalog/src/kite.rs:4 {REEL}:6 changed Reel.Unwind");
    assert_eq!(found(REEL, "Turns--", "Turns = 0"), [expected]);

    let both = found(REEL, "Turns++", "Turns += 2");
    assert_eq!(both[0], format!("changed Reel.Wind crates/model/catalog/src/kite.rs:4 {REEL}:5"));
    assert_eq!(both.len(), 2);
}

#[test]
fn gates_flags_rules_and_strategies_are_listed() {
    let rule = found(TYPES, "+k8s:minimum=1", "+k8s:minimum=2");
    assert_eq!(
        rule,
        [format!("changed toys/v1 Line.meters +k8s:minimum=2 {TYPES}:33"), "was +k8s:minimum=1".into()]
    );

    let gate = r#"Specs{"Rain": {{Version: parse("1.3"), Default: true, PreRelease: Beta}},"#;
    let gate = found("pkg/features/gates.go", "Specs{\n", gate);
    assert_eq!(gate, ["new Rain 1.3:Beta:on pkg/features/gates.go:5"]);

    let options = "pkg/kubeapiserver/options/sky.go";
    let flags = found(options, "\"sky-height\"", "\"ceiling\"");
    let expected =
        ["new --ceiling", "removed --sky-height"].map(|flag| format!("{flag} IntVar(9) {options}:6"));
    assert_eq!(flags, expected);

    let strategy = "pkg/registry/toys/kite/strategy.go";
    let expected = format!("changed kiteStrategy.PrepareForCreate {strategy}:5");
    assert_eq!(found(strategy, "Generation = 1", "Generation = 2"), [expected]);
}

#[test]
fn limit_outside_of_the_validation_package_is_listed() {
    let types = "pkg/apis/toys/types.go";
    let rows = found(types, "type Tail struct", "const MaxKnots = 9\n\ntype Tail struct");
    assert_eq!(rows, [format!("new MaxKnots {types}:3")]);
}

#[test]
fn name_in_neither_checkout_does_not_count_as_unchanged() {
    let tree = Tree::new();
    let rows = rows_of(&tree, &tree, Vec::new());

    assert!(rows.contains(&"strings.Cut crates/model/catalog/src/kite.rs:4".to_owned()), "{rows:#?}");
    assert!(rows.contains(&"4 Names in our comments, of which 3 are unchanged".to_owned()), "{rows:#?}");
}

#[test]
fn standard_library_is_compared_if_it_is_given() {
    let tree = Tree::new();
    tree.write("old/src/strings/cut.go", "package strings\nfunc Cut() int { return 1 }\n");
    tree.write("new/src/strings/cut.go", "package strings\nfunc Cut() int { return 2 }\n");

    let rows = rows_of(&tree, &tree, vec![tree.path().join("old"), tree.path().join("new")]);
    let expected = "changed strings.Cut crates/model/catalog/src/kite.rs:4 new/src/strings/cut.go:2";
    assert!(rows.contains(&expected.to_owned()), "{rows:#?}");
}

#[test]
fn other_directory_is_an_error() {
    let tree = Tree::new();
    let args = Args { old: tree.path().to_owned(), new: tree.path().join("pkg"), go: Vec::new() };

    let error = compare(&args, tree.path()).unwrap_err().to_string();
    assert!(error.ends_with("name the top of a checkout of kubernetes/kubernetes"), "{error}");
}
