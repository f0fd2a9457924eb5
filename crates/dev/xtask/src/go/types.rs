//! Type expressions and the fields of structs.

use super::declaration::{Declaration, Keyword, leading_names};
use super::tokens::{self, Token, inside, split};
use pintle_meta::Str;

/// Type as it is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    /// `Name` or `import.Name`.
    Named {
        import: Option<Str>,
        name: Str,
    },
    Pointer(Box<Type>),
    Slice(Box<Type>),
    Map(Box<Type>, Box<Type>),
    /// `interface{}` or `any`.
    Any,
    /// Any other type, as text.
    Other(String),
}

impl Type {
    /// Parses a type expression.
    pub(crate) fn parse(tokens: &[Token]) -> Type {
        let boxed = |tokens| Box::new(Type::parse(tokens));
        match tokens {
            // No type of an API is nearly as long, and the limit bounds the recursion.
            _ if tokens.len() > 64 => Type::Other(tokens::text(&tokens[..64])),
            [name] if name.is("any") => Type::Any,
            [name, _, _] if name.is("interface") => Type::Any,
            [name] if name.is_name() => Type::Named { import: None, name: name.text.clone() },
            [import, dot, name] if dot.is(".") => {
                Type::Named { import: Some(import.text.clone()), name: name.text.clone() }
            }
            [star, rest @ ..] if star.is("*") => Type::Pointer(boxed(rest)),
            [open, close, rest @ ..] if open.is("[") && close.is("]") => Type::Slice(boxed(rest)),
            [map, open, rest @ ..] if map.is("map") && open.is("[") => {
                let key = inside(tokens, 1);
                Type::Map(boxed(key), boxed(&rest[key.len() + 1..]))
            }
            _ => Type::Other(tokens::text(tokens)),
        }
    }

    /// The type that a pointer points to, or else the type itself.
    pub(crate) fn without_pointer(&self) -> &Type {
        match self {
            Type::Pointer(target) => target,
            other => other,
        }
    }
}

/// Field of a struct.
#[derive(Clone, Debug)]
pub(crate) struct Field {
    /// For an embedded field, the name of its type.
    pub(crate) name: Str,
    pub(crate) is_embedded: bool,
    pub(crate) ty: Type,
    /// Type as text.
    pub(crate) written_type: String,
    /// Whole tag, without its quotes.
    pub(crate) tags: String,
    pub(crate) line: u32,
}

impl Field {
    /// Value of one key of the tag: `name,omitempty` for `json`.
    pub(crate) fn tag(&self, key: &str) -> Option<&str> {
        let mut parts = self.tags.split('"');
        while let (Some(name), Some(value)) = (parts.next(), parts.next()) {
            if name.trim().strip_suffix(':') == Some(key) {
                return Some(value);
            }
        }
        None
    }
}

impl Declaration {
    /// Whether it is `type A = B`.
    pub(crate) fn is_alias(&self) -> bool {
        self.keyword == Keyword::Type && self.tokens.get(1).is_some_and(|token| token.is("="))
    }

    /// Type that a type declaration is defined by.
    pub(crate) fn definition(&self) -> Type {
        Type::parse(&self.tokens[1 + usize::from(self.is_alias())..])
    }

    /// Fields, if it declares a struct.
    pub(crate) fn fields(&self) -> Option<Vec<Field>> {
        match self.tokens.as_slice() {
            [_, word, open, ..] if self.keyword == Keyword::Type && word.is("struct") && open.is("{") => {
                Some(split(inside(&self.tokens, 2), ";").into_iter().flat_map(fields).collect())
            }
            _ => None,
        }
    }
}

/// Fields of one line of a struct.
fn fields(line: &[Token]) -> Vec<Field> {
    let tag = line.last().and_then(Token::string);
    let written = &line[..line.len() - usize::from(tag.is_some())];
    let field = |name: &Str, ty: &[Token], is_embedded| Field {
        name: name.clone(),
        is_embedded,
        ty: Type::parse(ty),
        written_type: tokens::text(ty),
        tags: tag.clone().unwrap_or_default(),
        line: line[0].line,
    };

    if let Type::Named { name, .. } = Type::parse(written).without_pointer() {
        return vec![field(name, written, true)];
    }
    let names: Vec<&Token> = leading_names(written).collect();
    names.iter().map(|name| field(&name.text, &written[2 * names.len() - 1..], false)).collect()
}

/// Values of the markers `+NAME=VALUE`, and "" for each `+NAME`.
pub(crate) fn marker_values<'a>(markers: &'a [Str], name: &str) -> Vec<&'a str> {
    let pairs = markers.iter().map(|marker| marker.split_once('=').unwrap_or((marker, "")));
    pairs.filter(|(key, _)| *key == name).map(|(_, value)| value).collect()
}
