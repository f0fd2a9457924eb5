//! Syntax, matches and limits. The expected values are those of Go.

use super::*;
use pintle_testkit::random::Rng;

#[track_caller]
fn check(pattern: &str, matches: &[&str], others: &[&str]) {
    let regexp = Regexp::new(pattern);
    for text in matches {
        assert_eq!(regexp.is_match(text), Ok(true), "{pattern} should match {text:?}");
    }
    for text in others {
        assert_eq!(regexp.is_match(text), Ok(false), "{pattern} should not match {text:?}");
    }
}

#[test]
fn classes_only_know_ascii() {
    check(r"^\d+$", &["019"], &["٣", ""]);
    check(r"^\w\W$", &["a-", "_é"], &["é-", "ab"]);
    check(r"^\s$", &[" ", "\n"], &["\u{a0}", "\u{b}"]);
    check(r"\bcat\b", &["a cat.", "écaté"], &["cats"]);
    check(r"a\Bb", &["ab"], &["a b"]);
}

#[test]
fn brackets_have_no_set_operations() {
    check(r"^[[&&-]+$", &["[&", "-"], &["a"]);
    check(r"^[]a]$", &["]", "a"], &["b"]);
    check(r"^[^]a]$", &["b", "\n"], &["]"]);
    check(r"^[a~~&&b]$", &["~", "a", "&"], &["c"]);
    check(r"^[[:alpha:]\d_-]+$", &["aZ0_-"], &["é"]);
    check(r"^[[:^digit:]]$", &["a"], &["1"]);
    check(r"^[\]\\x\x41\x{42}]+$", &[r"]\xAB"], &["C"]);
}

#[test]
fn braces_without_numbers_are_literal() {
    check(r"^a{,2}$", &["a{,2}"], &["aa"]);
    check(r"^{x}$", &["{x}"], &[]);
    check(r"^(?:a{2,}|b{1,2})$", &["aaa", "bb"], &["a", "bbb"]);
}

#[test]
fn escapes_are_those_of_go() {
    check(r"^\Q.*\E\.\_\<\/$", &[".*._</"], &["ab._</"]);
    check(r"^\101\0\07$", &["A\0\u{7}"], &[]);
    check(r"^\a\f\t\n\r\v$", &["\u{7}\u{c}\t\n\r\u{b}"], &[]);
    check(r"^\p{Greek}\pL\P{L}\p{^L}$", &["αa11"], &["aα11"]);
    check(r"(?i)^k(?-i:b)$", &["Kb", "\u{212a}b"], &["kB"]);
    check(r"^(?P<1a>x)(?<b>y)$", &["xy"], &[]);
    check(r"(?s)^a.b$", &["a\nb"], &[]);
    check(r"^a(?i)(?s)+b$", &["aaB"], &["Ab"]);
    check(r"^a$", &["a"], &["a\n"]);
}

#[test]
fn errors_are_those_of_go() {
    for (pattern, error) in [
        ("(a", "missing closing ): `(a`"),
        ("a)", "unexpected ): `a)`"),
        ("[a", "missing closing ]: `[a`"),
        ("x[", "missing closing ]: `[`"),
        ("[b-a]", "invalid character class range: `b-a`"),
        ("[[:x:]]", "invalid character class range: `[:x:]`"),
        ("a**", "invalid nested repetition operator: `**`"),
        ("a{2}{3}", "invalid nested repetition operator: `{2}{3}`"),
        ("*a", "missing argument to repetition operator: `*`"),
        ("a|+?", "missing argument to repetition operator: `+?`"),
        ("a{1001}", "invalid repeat count: `{1001}`"),
        ("a{2,1}", "invalid repeat count: `{2,1}`"),
        ("(a{100}){11}", "invalid repeat count: `{11}`"),
        ("\\", "trailing backslash at end of expression: ``"),
        (r"\Z", r"invalid escape sequence: `\Z`"),
        (r"\u0041", r"invalid escape sequence: `\u`"),
        (r"(a)\1", r"invalid escape sequence: `\1`"),
        (r"\xg1", r"invalid escape sequence: `\xg1`"),
        (r"\x{110000}", r"invalid escape sequence: `\x{110000`"),
        (r"\p{Foo}", r"invalid character class range: `\p{Foo}`"),
        (r"\p{Alphabetic}", r"invalid character class range: `\p{Alphabetic}`"),
        ("(?=a)", "invalid or unsupported Perl syntax: `(?=`"),
        ("(?!a)", "invalid or unsupported Perl syntax: `(?!`"),
        ("(?<=a)", "invalid named capture: `(?<=a)`"),
        ("(?P<a-b>x)", "invalid named capture: `(?P<a-b>`"),
        ("(?i", "invalid or unsupported Perl syntax: `(?i`"),
    ] {
        let found = compile(pattern).unwrap_err().to_string();
        assert_eq!(found, format!("error parsing regexp: {error}"), "{pattern}");
    }
}

fn find_all<'t>(pattern: &str, text: &'t str) -> Vec<&'t str> {
    compile(pattern).unwrap().find_all(text, usize::MAX, &mut 1_000_000, Budget::UNLIMITED).unwrap()
}

#[test]
fn repetitions_are_counted() {
    let letters = "é".repeat(256);
    check(r"^[\p{L}\p{Z}\p{N}_.-]{1,256}$", &["a 1", &letters], &["", "+", &format!("{letters}a")]);
    check(r"^(?:a{2}b{1,2}){2,3}$", &["aabaabb", "aabaabaab"], &["aab", "aabab", "aabaabaabaab"]);
    check(r"^(?:a?){3,}b{0}$", &["", "aaaaa"], &["b"]);
}

#[test]
fn case_is_folded_before_negation() {
    check(r"(?i)^[^k]$", &["a"], &["k", "K", "\u{212a}"]);
    check(r"(?i)^\W$", &["-"], &["\u{17f}"]);
    check(r"(?i)^\p{Lu}$", &["a", "Ä"], &["1"]);
    check(r"^\p{Zl}\P{Cs}$", &["\u{2028}a"], &["aa"]);
}

#[test]
fn matches_are_found_as_in_go() {
    assert_eq!(find_all("a|ab", "abab"), ["a", "a"]);
    assert_eq!(find_all("a*", "baaé"), ["", "aa", ""]);
    assert_eq!(find_all("a{2,3}?", "aaaaa"), ["aa", "aa"]);
    assert_eq!(find_all("(?U)a+b|a+?", "aab aa"), ["aab", "aa"]);
    assert_eq!(find_all("(|a)*", "aa"), ["", "", ""]);
    assert_eq!(find_all(r"(?m)^\w$", "a\nbc\nd"), ["a", "d"]);
}

#[test]
fn limits_are_those_of_go() {
    let reason = |pattern: String| compile(&pattern).err().map(|error| error.reason);
    assert_eq!(reason("a{1000}".repeat(3_355)), None);
    assert_eq!(reason("a{1000}".repeat(3_356)), Some("expression too large"));

    let nested = |levels: usize| format!("{}a{}", "(".repeat(levels), ")".repeat(levels));
    assert_eq!(reason(nested(999)), None);
    assert_eq!(reason(nested(1_000)), Some("expression nests too deeply"));
}

#[test]
fn programs_are_no_larger_than_their_source() {
    for pattern in [r"\pL{1,1000}", r"(?:(?:\PL|\pN){30}x){30}", r"(?i)[\x00-\x{10FFFF}]{999}"] {
        assert!(compile(pattern).unwrap().instructions.len() <= pattern.len(), "{pattern}");
    }
}

#[test]
fn searches_stop_without_steps() {
    let text = "a".repeat(10_000);
    let mut steps = 100_000;
    assert_eq!(compile("^a+$").unwrap().is_match(&text, &mut steps, Budget::UNLIMITED), Ok(true));
    assert!((10_000..90_000).contains(&steps), "{steps}");

    // A thousand states for each character.
    assert_eq!(
        compile("a{1000}b").unwrap().is_match(&text, &mut 100_000, Budget::UNLIMITED),
        Err(SearchError::OutOfSteps)
    );
    // Each search reads the rest of the text.
    assert_eq!(
        compile("a.*b|a").unwrap().find_all(&text, usize::MAX, &mut 100_000, Budget::UNLIMITED),
        Err(SearchError::OutOfSteps)
    );
}

#[test]
fn long_texts_take_a_few_steps_for_each_character() {
    for (pattern, part, end) in [
        ("[A-Z]{100,}=", "A".to_owned(), "="),
        ("[a-f]{256}", "a".repeat(255) + " ", "b".repeat(256).as_str()),
        ("(?i)key.{0,200}secret", "key".to_owned(), "SECRET"),
    ] {
        let program = compile(pattern).unwrap();
        let text = part.repeat(100_000 / part.len());
        assert_eq!(program.is_match(&text, &mut 1_000_000, Budget::UNLIMITED), Ok(false), "{pattern}");
        assert_eq!(program.is_match(&(text + end), &mut 1_000_000, Budget::UNLIMITED), Ok(true), "{pattern}");
    }
}

/// Only `is_match` remembers transitions.
#[test]
fn remembered_transitions_do_not_change_results() {
    let counting: String = (0..1_500).map(|number| format!("{number:b}")).collect();
    let starts = ["ab ".repeat(700), "xa\n".repeat(700), "-é".repeat(700), counting];
    for pattern in [r"\bb", r"\Ba\b", "(?m)^a", "(?m)b$", "^x", "^(ab )*$", "a$", "^b|é{2}", "1.{300}a$"] {
        let program = compile(pattern).unwrap();
        for (start, end) in
            starts.iter().flat_map(|start| ["", "a", "b", "é", " b\n"].map(|end| (start, end)))
        {
            let text = format!("{start}{end}");
            let found = program.find_all(&text, 1, &mut 100_000_000, Budget::UNLIMITED).unwrap();
            assert_eq!(
                program.is_match(&text, &mut 100_000_000, Budget::UNLIMITED),
                Ok(!found.is_empty()),
                "{pattern} {end:?}"
            );
        }
    }
}

/// The parts mean the same to the `regex` crate.
#[test]
fn random_expressions_match_as_in_the_regex_crate() {
    let parts = [
        "a", "b", "é", ".", "[^a]", r"\pL", "(", "(?i:", ")", ")", "|", "^", "$", "*", "+", "?", "{2}",
        "{1,2}", "{2,}",
    ];
    let mut rng = Rng::new(1);
    let mut random =
        |choices: &[&str], length: usize| -> String { (0..length).map(|_| rng.choose(choices)).collect() };

    let mut compared = 0;
    for turn in 0..3_000 {
        let pattern = random(&parts, turn % 9);
        let Ok(program) = compile(&pattern) else { continue };
        let Ok(other) = regex::Regex::new(&pattern) else { continue };
        for length in 0..8 {
            let text = random(&["a", "a", "b", "É", "\n"], length);
            assert_eq!(
                program.is_match(&text, &mut 1_000_000, Budget::UNLIMITED),
                Ok(other.is_match(&text)),
                "{pattern} {text:?}"
            );
        }
        compared += 1;
    }
    assert!(compared > 500, "{compared}");
}
