//! Fast path for JSON bodies, which most clients send. YAML reads JSON differently in a few cases only. A body without
//! these is parsed in one pass, and any other is left to the stages.

use pintle_meta::value::DEPTH_MAX;
use pintle_meta::{List, Map, Str, Value};

/// Bytes of a simple key in YAML.
const KEY_MAX: usize = 1000;

/// Digits of numbers that fit an integer.
const DIGITS_MAX: usize = 18;

/// Initial capacity for the members of open maps.
const USUAL_MEMBERS: usize = 32;

/// Whether a byte stands for itself in a quoted string: printable ASCII but the quote and the backslash.
static IS_LITERAL: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = b' ';
    while byte <= b'~' {
        table[byte as usize] = byte != b'"' && byte != b'\\';
        byte += 1;
    }
    table
};

/// Value of a body that JSON and YAML read the same way; `None` for others.
pub(super) fn read(bytes: &[u8]) -> Option<Value> {
    if bytes.first() != Some(&b'{') {
        return None;
    }

    let rest = std::str::from_utf8(bytes).ok()?;
    let mut parser = Parser { rest, members: Vec::with_capacity(USUAL_MEMBERS) };
    let value = parser.value(DEPTH_MAX)?;
    if parser.peek().is_none() { Some(value) } else { None }
}

/// Each method returns `None` for a body that the stages must read.
struct Parser<'a> {
    rest: &'a str,
    /// Members of all open maps, the innermost one last.
    members: Vec<(Str, Value)>,
}

impl<'a> Parser<'a> {
    /// Reads a value that has at most `levels` nested containers.
    fn value(&mut self, levels: usize) -> Option<Value> {
        match self.peek()? {
            b'"' => self.string().map(Value::String),
            b'{' => self.map(levels.checked_sub(1)?).map(Value::Map),
            b'[' => self.list(levels.checked_sub(1)?).map(Value::List),
            b't' => self.word("true", Value::Bool(true)),
            b'f' => self.word("false", Value::Bool(false)),
            b'n' => self.word("null", Value::Null),
            _ => self.integer().map(Value::Int),
        }
    }

    /// Reads a map without duplicate keys, and sorts it as the stages do.
    fn map(&mut self, levels: usize) -> Option<Map> {
        self.expect(b'{')?;
        let start = self.members.len();
        while self.peek()? != b'}' {
            if self.members.len() > start {
                self.expect(b',')?;
            }
            let key = self.key()?;
            let value = self.value(levels)?;
            self.members.push((key, value));
        }
        self.expect(b'}')?;

        let members = &mut self.members[start..];
        let is_ascending = |members: &[(Str, Value)]| members.is_sorted_by(|a, b| a.0 < b.0);
        if !is_ascending(members) {
            members.sort_unstable_by(|a, b| a.0.cmp(&b.0));
            if !is_ascending(members) {
                return None;
            }
        }

        let mut map = Map::with_capacity(members.len());
        for (key, value) in self.members.drain(start..) {
            map.push(key, value);
        }
        Some(map)
    }

    /// Reads a simple key, and the colon right after it.
    fn key(&mut self) -> Option<Str> {
        self.peek()?;
        let before = self.rest.len();
        let key = self.string()?;

        let written = before - self.rest.len() - "\"\"".len();
        self.rest = self.rest.strip_prefix(':')?;
        if written <= KEY_MAX { Some(key) } else { None }
    }

    fn list(&mut self, levels: usize) -> Option<List> {
        self.expect(b'[')?;
        let mut list = List::new();
        while self.peek()? != b']' {
            if !list.is_empty() {
                self.expect(b',')?;
            }
            list.push(self.value(levels)?);
        }
        self.expect(b']')?;
        Some(list)
    }

    /// Reads a string of printable ASCII and of escapes that both know. It must not be the merge key.
    fn string(&mut self) -> Option<Str> {
        self.rest = self.rest.strip_prefix('"')?;
        let mut text = Str::from(self.literal());
        while let Some(escaped) = self.rest.strip_prefix('\\') {
            self.rest = escaped;
            text.push(self.escape()?);
            text.push_str(self.literal());
        }

        self.rest = self.rest.strip_prefix('"')?;
        if text == "<<" { None } else { Some(text) }
    }

    /// Reads the bytes of a string that stand for themselves.
    fn literal(&mut self) -> &'a str {
        let end = self.rest.bytes().position(|byte| !IS_LITERAL[usize::from(byte)]);
        let (literal, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        literal
    }

    /// Reads what follows a backslash. YAML has no surrogate pairs.
    fn escape(&mut self) -> Option<char> {
        let (letter, rest) = self.rest.split_at_checked(1)?;
        self.rest = rest;
        match letter {
            "\"" => Some('"'),
            "\\" => Some('\\'),
            "n" => Some('\n'),
            "t" => Some('\t'),
            "r" => Some('\r'),
            "u" => {
                let (digits, rest) = self.rest.split_at_checked(4)?;
                self.rest = rest;
                let code = digits.chars().try_fold(0, |code, digit| Some(code * 16 + digit.to_digit(16)?))?;
                char::from_u32(code)
            }
            _ => None,
        }
    }

    /// Reads an integer that is written the same way in both.
    fn integer(&mut self) -> Option<i64> {
        let sign = usize::from(self.rest.starts_with('-'));
        let digits = self.rest[sign..].bytes().take_while(u8::is_ascii_digit).count();
        let (number, rest) = self.rest.split_at(sign + digits);
        self.rest = rest;

        let has_leading_zero = number[sign..].starts_with('0') && number != "0";
        if has_leading_zero || digits > DIGITS_MAX { None } else { number.parse().ok() }
    }

    fn word(&mut self, word: &str, value: Value) -> Option<Value> {
        self.rest = self.rest.strip_prefix(word)?;
        Some(value)
    }

    /// Reads `byte`, after spaces.
    fn expect(&mut self, byte: u8) -> Option<()> {
        if self.peek()? != byte {
            return None;
        }
        self.rest = &self.rest[1..];
        Some(())
    }

    /// Skips spaces, and returns the next byte; `None` at the end.
    fn peek(&mut self) -> Option<u8> {
        loop {
            match self.rest.bytes().next()? {
                b' ' | b'\n' => self.rest = &self.rest[1..],
                byte => return Some(byte),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yaml::parse_in_stages;
    use pintle_meta::value::to_json;
    use pintle_testkit::{json_text, quoted};

    #[test]
    fn json_parser_returns_result_of_yaml_parser() {
        for text in [
            "{}",
            "{\n  \"b\": {\"c\": [1, -2, 0, true, false, null, \"x\"]},\n  \"a\": \"\\\"\\\\\\n\\t\\r\"\n}\n",
            r#"{"long":123456789012345678,"yes":"yes","no":"~","on":"2026-01-02","hash":"a # b","colon":"a: b"}"#,
            r#"{"html":"\u003ca\u003e \u0026","others":"\u0000\u007F\u0085\u00fc\u2028\ufeff\uffff","\u006b":0}"#,
            r#"{"nested":{"nested":{"nested":[[[{}]],[]]}}}"#,
        ] {
            let value = read(text.as_bytes()).unwrap_or_else(|| panic!("{text} was left to YAML"));
            let parsed = parse_in_stages(text.as_bytes()).unwrap();
            assert_eq!(to_json(&value), to_json(&parsed.value), "{text}");
        }
    }

    #[test]
    fn agrees_with_yaml_parser_after_any_change_of_one_byte() {
        let body = br#"{"b":[10,-1,0,true,null,{}], "a":{"\u003c<a":"x\n\\","c":[]},"c":false}"#;
        let mut accepted = 0;
        for index in 0..body.len() {
            let with_byte =
                |byte: &u8, skipped: usize| [&body[..index], &[*byte], &body[index + skipped..]].concat();
            let bytes = b"{}[],:\"\\ \n\t#&*!?-+.0aeud<";
            let replaced = bytes.iter().map(|byte| with_byte(byte, 1));
            let inserted = bytes.iter().map(|byte| with_byte(byte, 0));
            let removed = [&body[..index], &body[index + 1..]].concat();

            for changed in replaced.chain(inserted).chain([removed]) {
                let Some(value) = read(&changed) else { continue };
                let shown = String::from_utf8_lossy(&changed);
                let parsed = parse_in_stages(&changed).unwrap_or_else(|error| panic!("{shown}: {error}"));
                assert_eq!(to_json(&value), to_json(&parsed.value), "{shown}");
                assert!(parsed.duplicates.is_empty(), "{shown}");
                accepted += 1;
            }
        }
        assert!(accepted > 500, "only {accepted} bodies were read as JSON");
    }

    #[test]
    fn leaves_ambiguous_bodies_to_yaml_parser() {
        let long_key = json_text!({(quoted!("{}", "k".repeat(KEY_MAX + 1))): 1});
        for text in [
            "a: b",
            r#"{"a":1,"a":2}"#,
            r#"{"a":{"b":1,"b":2}}"#,
            r#"{"a":1.5}"#,
            r#"{"a":1e3}"#,
            r#"{"a":-0}"#,
            r#"{"a":012}"#,
            r#"{"a":12345678901234567890}"#,
            r#"{"<<":{"a":1}}"#,
            r#"{"a":"\/"}"#,
            r#"{"a":"\ud83d\ude00"}"#,
            "{\"a\":\"\u{fc}\"}",
            "{\"a\":\"\u{7f}\"}",
            "{\t\"a\":1}",
            "{\"a\"\n:1}",
            "{\"a\" :1}",
            "{\"a\":yes}",
            "{\"a\":1} # what it is",
            "{\"a\":1}\n---\n{}",
            "{\"a\":1",
            "\u{feff}{}",
            "[1]",
            &long_key,
        ] {
            assert!(read(text.as_bytes()).is_none(), "{text} was read as JSON");
        }
    }
}
