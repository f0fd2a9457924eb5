//! Unicode's categories, scripts and cases, from the tables of `regex-syntax`.

use parking_lot::Mutex;
use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};
use std::collections::BTreeMap;

/// First and last characters of ranges that are sorted and do not overlap.
pub(super) type Table = &'static [(char, char)];

/// Tables that have been used, by normalized name. Unicode has a few hundred names.
static TABLES: Mutex<BTreeMap<String, Table>> = Mutex::new(BTreeMap::new());

/// Characters of a category or script. Case, spaces, `_` and `-` in the name do not matter.
///
/// Upstream: regexp/syntax.unicodeTable
pub(super) fn table(name: &str) -> Option<Table> {
    let name = name.replace([' ', '_', '-'], "").to_ascii_lowercase();
    if !name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return None;
    }

    let mut tables = TABLES.lock();
    if let Some(table) = tables.get(&name) {
        return Some(*table);
    }

    // The leak is bounded: each table is built once, and only for a name that Unicode has.
    let table: Table = ranges(&name)?.leak();
    tables.insert(name, table);
    Some(table)
}

fn ranges(name: &str) -> Option<Vec<(char, char)>> {
    // No text contains surrogates, so `regex-syntax` has no table of them.
    if matches!(name, "cs" | "surrogate") {
        return Some(Vec::new());
    }

    // Go knows categories and scripts, but no other properties.
    let of_property = |property: &str| regex_syntax::parse(&format!(r"\p{{{property}={name}}}")).ok();
    match of_property("gc").or_else(|| of_property("sc"))?.into_kind() {
        HirKind::Class(Class::Unicode(class)) => {
            Some(class.iter().map(|range| (range.start(), range.end())).collect())
        }
        // A class of one character.
        HirKind::Literal(literal) => {
            let character = std::str::from_utf8(&literal.0).ok()?.chars().next()?;
            Some(vec![(character, character)])
        }
        _ => None,
    }
}

/// The character in all of its cases.
///
/// Upstream: unicode.SimpleFold
pub(super) fn cases(character: char) -> Vec<char> {
    let mut class = ClassUnicode::new([ClassUnicodeRange::new(character, character)]);
    class.case_fold_simple();
    class.iter().flat_map(|range| range.start()..=range.end()).collect()
}
