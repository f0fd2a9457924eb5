//! Top-level declarations of a Go file.

use super::scan::{Markers, scan};
use super::tokens::{self, Token, inside, split};
use crate::failure::Failure;
use pintle_meta::Str;
use std::collections::HashMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// File that declarations come from.
#[derive(Debug)]
pub(crate) struct Source {
    /// Path of the file.
    pub(crate) path: PathBuf,
    /// Import path of its package.
    pub(crate) package: String,
    /// Import paths, by their alias or else their last segment.
    pub(crate) imports: HashMap<String, String>,
    markers: Markers,
}

impl Source {
    /// Comments such as `// +optional` above `line`, without the `+`.
    pub(crate) fn markers(&self, line: u32) -> &[Str] {
        self.markers.get(&line).map_or(&[], Vec::as_slice)
    }

    /// Error that names the file and a line of it.
    pub(crate) fn error(&self, line: u32, reason: impl Display) -> Failure {
        Failure::line(&self.path, line, reason)
    }
}

/// What a declaration declares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keyword {
    Const,
    Func,
    Type,
    Var,
}

/// Function, method, type, constant or variable.
#[derive(Debug)]
pub(crate) struct Declaration {
    pub(crate) keyword: Keyword,
    pub(crate) name: Str,
    /// Type of the receiver of a method.
    pub(crate) receiver: Option<Str>,
    /// Tokens after the keyword; never empty.
    pub(crate) tokens: Vec<Token>,
    pub(crate) source: Rc<Source>,
    /// For a constant whose value follows from its position in a group: that position, and the last value above it.
    implied: String,
}

impl Declaration {
    /// Reads the declarations of a file of the package with the import path `package`.
    pub(super) fn read_all(path: &Path, package: &str, text: &str) -> Result<Vec<Declaration>, Failure> {
        let (tokens, markers) = scan(text).map_err(|(line, reason)| Failure::line(path, line, reason))?;
        let statements = split(&tokens, ";");

        let imports = statements.iter().filter(|statement| statement[0].is("import"));
        let imports = imports.flat_map(|statement| specs(statement)).filter_map(import).collect();
        let source = Rc::new(Source { path: path.to_owned(), package: package.to_owned(), imports, markers });

        let mut all = Vec::new();
        for statement in statements {
            match statement[0].text.as_str() {
                "package" | "import" => {}
                "func" => all.push(function(statement, &source)?),
                "const" => all.extend(group(Keyword::Const, statement, &source)),
                "type" => all.extend(group(Keyword::Type, statement, &source)),
                "var" => all.extend(group(Keyword::Var, statement, &source)),
                other => {
                    return Err(source.error(statement[0].line, format!("`{other}` begins no declaration")));
                }
            }
        }
        Ok(all)
    }

    /// First line.
    pub(crate) fn line(&self) -> u32 {
        self.tokens[0].line
    }

    /// `Name`, or `Type.Name` for a method.
    pub(crate) fn full_name(&self) -> String {
        match &self.receiver {
            Some(receiver) => format!("{receiver}.{}", self.name),
            None => self.name.to_string(),
        }
    }

    /// Text that is equal for declarations that differ only in comments and layout.
    pub(crate) fn code(&self) -> String {
        let words: Vec<&str> = self.tokens.iter().map(|token| token.text.as_str()).collect();
        words.join(" ") + &self.implied
    }

    /// Expression after the `=` of a constant or variable.
    pub(crate) fn value(&self) -> Option<&[Token]> {
        tokens::split_once(&self.tokens, "=").map(|(_, value)| value)
    }

    /// Markers above it.
    pub(crate) fn markers(&self) -> &[Str] {
        self.source.markers(self.line())
    }

    /// Error that names its file and line.
    pub(crate) fn error(&self, reason: impl Display) -> Failure {
        self.source.error(self.line(), reason)
    }
}

/// Parts of `KEYWORD SPEC` or `KEYWORD (SPEC; ...)`.
fn specs(statement: &[Token]) -> Vec<&[Token]> {
    match statement.get(1) {
        Some(open) if open.is("(") => split(inside(statement, 1), ";"),
        Some(_) => vec![&statement[1..]],
        None => Vec::new(),
    }
}

fn import(spec: &[Token]) -> Option<(String, String)> {
    let path = spec.last()?.string()?;
    let name = if spec.len() == 2 { spec[0].text.as_str() } else { path.rsplit('/').next()? };
    Some((name.to_owned(), path))
}

fn function(statement: &[Token], source: &Rc<Source>) -> Result<Declaration, Failure> {
    let tokens = &statement[1..];
    let mut receiver = None;
    let mut name_at = 0;
    if tokens.first().is_some_and(|open| open.is("(")) {
        let written = inside(tokens, 0);
        let without_parameters = written.iter().take_while(|token| !token.is("["));
        receiver = without_parameters.filter(|token| token.is_name()).last().map(|token| token.text.clone());
        name_at = written.len() + 2;
    }

    let name = tokens.get(name_at).filter(|name| name.is_name());
    let name = name.ok_or_else(|| source.error(statement[0].line, "this function has no name"))?;
    Ok(Declaration {
        keyword: Keyword::Func,
        name: name.text.clone(),
        receiver,
        tokens: tokens.to_vec(),
        source: Rc::clone(source),
        implied: String::new(),
    })
}

fn group(keyword: Keyword, statement: &[Token], source: &Rc<Source>) -> Vec<Declaration> {
    let mut all = Vec::new();
    let mut last_value: &[Token] = &[];
    for (position, spec) in specs(statement).into_iter().enumerate() {
        let has_value = tokens::contains(spec, "=");
        if has_value {
            last_value = &spec[1..];
        }
        let is_implied = keyword == Keyword::Const && (!has_value || tokens::contains(spec, "iota"));
        let implied =
            if is_implied { format!(" {position} {}", tokens::text(last_value)) } else { String::new() };

        all.extend(leading_names(spec).map(|name| Declaration {
            keyword,
            name: name.text.clone(),
            receiver: None,
            tokens: spec.to_vec(),
            source: Rc::clone(source),
            implied: implied.clone(),
        }));
    }
    all
}

/// Names in `a, b, c REST`.
pub(super) fn leading_names(tokens: &[Token]) -> impl Iterator<Item = &Token> {
    let commas = tokens.iter().skip(1).step_by(2).take_while(|token| token.is(",")).count();
    tokens.iter().step_by(2).take(commas + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<Declaration> {
        Declaration::read_all(Path::new("a.go"), "a", text).unwrap()
    }

    #[test]
    fn finds_each_form_of_declaration() {
        let all = read(
            "package a\nimport (\n\tx \"b/c\"\n\t\"d/e\"\n)\nvar one, two = 1, 2\ntype (\n\tSet[T any] struct{}\n)\n\
             func (s *Set[T]) Add(T) {}\nfunc (Set[T]) Len() int\nfunc Map[T any]() { type inner int }\n",
        );
        let names: Vec<String> = all.iter().map(Declaration::full_name).collect();
        assert_eq!(names, ["one", "two", "Set", "Set.Add", "Set.Len", "Map"]);
        assert_eq!(all[0].source.imports["x"], "b/c");
        assert_eq!(all[0].source.imports["e"], "d/e");
    }

    #[test]
    fn constant_changes_with_its_place_after_iota() {
        let before = read("const (\n\ta = iota\n\tlast\n)");
        let after = read("const (\n\ta = iota\n\tb\n\tlast\n)");
        assert_ne!(before[1].code(), after[2].code());
    }

    #[test]
    fn error_names_file_and_line() {
        let error = Declaration::read_all(Path::new("a.go"), "a", "package a\n\nx := 1\n").unwrap_err();
        assert_eq!(error.to_string(), "a.go:3: `x` begins no declaration");
    }
}
