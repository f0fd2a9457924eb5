//! Grammar rules of operands: names, literals, calls, selections and indexes.

use super::recovery::Rule;
use super::token::{Kind, Token, TokenSet};
use super::{END, EXPRESSION, FIELD, OPERAND, OPTIONAL_EXPRESSION, Parsed, Parser};
use crate::ast::{Call, ExprId, ExprKind, Literal, operator};
use crate::reserved::is_reserved;
use crate::source::Position;
use pintle_meta::Str;
use std::str::Chars;

const SELECTORS: TokenSet = TokenSet::of(&[Kind::Dot, Kind::LeftBracket]);

impl Parser<'_> {
    pub(super) fn member(&mut self) -> Parsed {
        let mut operand = self.rule(Rule::Primary, SELECTORS | END, Self::primary)?;
        loop {
            operand = match self.tokens.peek(0)? {
                Kind::LeftBracket => self.index(operand)?,
                Kind::Dot => match self.tokens.peek(1)? {
                    Kind::Identifier if self.tokens.peek(2)? == Kind::LeftParenthesis => {
                        self.member_call(operand)?
                    }
                    next if FIELD.has(next) => self.selection(operand)?,
                    _ => return Err(self.tokens.no_alternative(1)),
                },
                _ => return Ok(operand),
            };
        }
    }

    fn index(&mut self, operand: ExprId) -> Parsed {
        let bracket = self.tokens.take()?;
        self.tokens.expect_one_of(5, OPTIONAL_EXPRESSION)?;
        let optional = self.question()?;
        let index = self.rule(Rule::Expression, TokenSet::of(&[Kind::RightBracket]), Self::expression)?;
        self.tokens.expect(6, Kind::RightBracket, SELECTORS | END)?;

        if optional.is_some() && !self.options.optional_syntax {
            return Ok(self.report_error(Position(bracket.start), "unsupported syntax '[?'"));
        }
        let function = if optional.is_some() { operator::OPTIONAL_INDEX } else { operator::INDEX };
        Ok(self.operation(function, vec![operand, index], bracket))
    }

    fn selection(&mut self, operand: ExprId) -> Parsed {
        let dot = self.tokens.take()?;
        let optional = self.question()?;
        let name = self.rule(Rule::Part, END, |parser| parser.field_name().map(Some))?;
        let Some((field, field_position)) = name else { return Ok(ExprId::default()) };

        let position = Position(dot.start);
        let id = if optional.is_none() {
            self.ast.add(ExprKind::Select { operand, field, test: false }, position)
        } else if self.options.optional_syntax {
            let field = self.ast.add(ExprKind::Literal(crate::ast::Literal::String(field)), field_position);
            self.ast.call(operator::OPTIONAL_SELECT, vec![operand, field], position)
        } else {
            self.report_error(position, "unsupported syntax '.?'")
        };

        let height = self.height(operand) + 1;
        self.set_height(id, height);
        Ok(id)
    }

    fn member_call(&mut self, target: ExprId) -> Parsed {
        self.tokens.take()?;
        let name = self.tokens.take()?;
        let function = Str::from(self.tokens.text(name));
        let parenthesis = self.tokens.take()?;
        let arguments = self.arguments()?;

        let heights = arguments.iter().chain([&target]).map(|id| self.height(*id));
        let height = heights.max().unwrap_or_default() + 1;
        let id = self.call(function, Some(target), arguments, parenthesis);
        self.set_height(id, height);
        Ok(id)
    }

    /// Arguments of a call, and the closing parenthesis.
    fn arguments(&mut self) -> Parsed<Vec<ExprId>> {
        let close = TokenSet::of(&[Kind::RightParenthesis]);
        self.tokens.expect_one_of(7, EXPRESSION | close)?;
        let arguments = if EXPRESSION.has(self.tokens.peek(0)?) {
            self.rule(Rule::Part, close, |parser| {
                let follow = TokenSet::of(&[Kind::Comma]) | END;
                let mut arguments = vec![parser.rule(Rule::Expression, follow, Self::expression)?];
                while parser.tokens.peek(0)? == Kind::Comma {
                    parser.tokens.take()?;
                    arguments.push(parser.rule(Rule::Expression, follow, Self::expression)?);
                }
                Ok(arguments)
            })?
        } else {
            Vec::new()
        };

        self.tokens.expect(8, Kind::RightParenthesis, SELECTORS | END)?;
        Ok(arguments)
    }

    fn primary(&mut self) -> Parsed {
        self.tokens.expect_one_of(9, OPERAND)?;
        match self.tokens.peek(0)? {
            Kind::Dot | Kind::Identifier => self.ident_call_or_object(),
            Kind::LeftParenthesis => {
                self.tokens.take()?;
                let follow = TokenSet::of(&[Kind::RightParenthesis]);
                let expression = self.rule(Rule::Expression, follow, Self::expression)?;
                self.tokens.expect(10, Kind::RightParenthesis, END)?;
                Ok(expression)
            }
            Kind::LeftBracket => self.list(),
            Kind::LeftBrace => self.map(),
            _ => self.rule(Rule::Part, END, Self::literal),
        }
    }

    /// Variable, call or object.
    fn ident_call_or_object(&mut self) -> Parsed {
        let is_rooted = self.tokens.peek(0)? == Kind::Dot;
        let name_index = usize::from(is_rooted);
        if self.tokens.peek(name_index)? != Kind::Identifier {
            return Err(self.tokens.no_alternative(name_index));
        }

        // A qualified name before a brace is the type of an object.
        let mut after = name_index + 1;
        while self.tokens.peek(after)? == Kind::Dot && self.tokens.peek(after + 1)? == Kind::Identifier {
            after += 2;
        }
        if self.tokens.peek(after)? == Kind::LeftBrace {
            return self.object(after);
        }

        let first = if is_rooted { self.tokens.take()? } else { self.tokens.token(0)? };
        let name = self.tokens.take()?;
        let mut text = self.tokens.text(name);
        let reserved_error = is_reserved(&text).then(|| format!("reserved identifier: {text}"));
        if is_rooted {
            text.insert(0, '.');
        }

        if self.tokens.peek(0)? != Kind::LeftParenthesis {
            return Ok(match reserved_error {
                Some(message) => self.report_error(Position(first.start), &message),
                None => self.ast.add(ExprKind::Ident(text.into()), Position(name.start)),
            });
        }

        let parenthesis = self.tokens.take()?;
        let arguments = self.arguments()?;
        if let Some(message) = reserved_error {
            return Ok(self.report_error(Position(first.start), &message));
        }

        let height = arguments.iter().map(|id| self.height(*id)).max().unwrap_or_default();
        let id = self.call(text.into(), None, arguments, parenthesis);
        self.set_height(id, height);
        Ok(id)
    }

    /// Call of a function, or the expansion of a macro.
    fn call(
        &mut self,
        function: Str,
        target: Option<ExprId>,
        arguments: Vec<ExprId>,
        parenthesis: Token,
    ) -> ExprId {
        let position = Position(parenthesis.start);
        match self.options.macros.expand(&mut self.ast, &function, target, &arguments, position) {
            Some(Ok(id)) => id,
            Some(Err((argument, message))) => {
                let position = self.ast.position(argument);
                self.report_error(position, &message)
            }
            None => self.ast.add(ExprKind::Call(Call { function, target, arguments }), position),
        }
    }

    pub(super) fn field_name(&mut self) -> Parsed<(Str, Position)> {
        self.tokens.expect_one_of(15, TokenSet::of(&[Kind::Identifier, Kind::EscapedIdentifier]))?;
        let token = self.tokens.take()?;
        let text = self.tokens.text(token);
        let position = Position(token.start);

        match token.kind {
            Kind::Identifier => Ok((text.into(), position)),
            Kind::EscapedIdentifier => {
                if !self.options.escaped_identifiers {
                    self.report_error(position, "unsupported syntax: '`'");
                }
                Ok((text.trim_matches('`').into(), position))
            }
            _ => Err(self.tokens.no_alternative(0)),
        }
    }

    fn literal(&mut self) -> Parsed {
        let first = self.tokens.token(0)?;
        let is_negative = first.kind == Kind::Minus;
        if is_negative {
            if !matches!(self.tokens.peek(1)?, Kind::Int | Kind::Float) {
                return Err(self.tokens.no_alternative(1));
            }
            self.tokens.take()?;
        }

        let token = self.tokens.take()?;
        let text = self.tokens.text(token);
        Ok(match literal_value(token.kind, &text, is_negative) {
            Ok(literal) => self.ast.add(ExprKind::Literal(literal), Position(first.start)),
            Err(message) => self.report_error(Position(first.start), message),
        })
    }
}

/// Value of a literal token.
fn literal_value(kind: Kind, text: &str, is_negative: bool) -> Result<Literal, &'static str> {
    let sign = if is_negative { "-" } else { "" };
    match kind {
        Kind::True => Ok(Literal::Bool(true)),
        Kind::False => Ok(Literal::Bool(false)),
        Kind::Int => {
            let (digits, radix) = split_radix(text);
            i64::from_str_radix(&format!("{sign}{digits}"), radix)
                .map(Literal::Int)
                .map_err(|_| "invalid int literal")
        }
        Kind::Uint => {
            let (digits, radix) = split_radix(text.trim_end_matches(['u', 'U']));
            u64::from_str_radix(digits, radix).map(Literal::Uint).map_err(|_| "invalid uint literal")
        }
        Kind::Float => match format!("{sign}{text}").parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(Literal::Double(number)),
            _ => Err("invalid double literal"),
        },
        Kind::String => {
            let bytes = unquote(text, false)?;
            String::from_utf8(bytes).map(|text| Literal::String(text.into())).map_err(|_| INVALID)
        }
        Kind::Bytes => unquote(&text[1..], true).map(|bytes| Literal::Bytes(bytes.into())),
        _ => Ok(Literal::Null),
    }
}

/// Digits of an integer without the prefix `0x`, and their radix.
fn split_radix(text: &str) -> (&str, u32) {
    match text.strip_prefix("0x") {
        Some(digits) => (digits, 16),
        None => (text, 10),
    }
}

const INVALID: &str = "unable to unescape string";

/// Content of a string literal. Line ends become `\n`.
fn unquote(text: &str, is_bytes: bool) -> Result<Vec<u8>, &'static str> {
    let is_raw = text.starts_with(['r', 'R']);
    let text = text.trim_start_matches(['r', 'R']).replace("\r\n", "\n").replace('\r', "\n");
    let is_triple_quoted = text.len() >= 6 && (text.starts_with("'''") || text.starts_with("\"\"\""));
    let quotes = if is_triple_quoted { 3 } else { 1 };
    let content = text.get(quotes..text.len() - quotes).ok_or(INVALID)?;
    if is_raw || !content.contains('\\') {
        return Ok(content.as_bytes().to_vec());
    }

    let mut bytes = Vec::with_capacity(content.len());
    let mut chars = content.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
            continue;
        }

        let (code, is_byte) = escape(&mut chars, is_bytes)?;
        if is_byte {
            bytes.push(code as u8);
        } else {
            let c = char::from_u32(code).ok_or("invalid unicode code point")?;
            bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }
    Ok(bytes)
}

/// Code of an escape sequence, and whether it is a byte and not a character.
fn escape(chars: &mut Chars<'_>, is_bytes: bool) -> Result<(u32, bool), &'static str> {
    let first = chars.next().ok_or(INVALID)?;
    let simple = match first {
        'a' => 7,
        'b' => 8,
        'f' => 12,
        'n' => 10,
        'r' => 13,
        't' => 9,
        'v' => 11,
        '\\' | '\'' | '"' | '`' | '?' => first as u32,
        'x' | 'X' => return Ok((digits(chars, 2, 16)?, is_bytes)),
        'u' if !is_bytes => return Ok((digits(chars, 4, 16)?, false)),
        'U' if !is_bytes => return Ok((digits(chars, 8, 16)?, false)),
        '0'..='3' => return Ok(((first as u32 - '0' as u32) * 64 + digits(chars, 2, 8)?, is_bytes)),
        _ => return Err(INVALID),
    };
    Ok((simple, false))
}

fn digits(chars: &mut Chars<'_>, count: usize, radix: u32) -> Result<u32, &'static str> {
    (0..count).try_fold(0u32, |code, _| {
        let digit = chars.next().and_then(|c| c.to_digit(radix)).ok_or(INVALID)?;
        Ok(code.wrapping_mul(radix) + digit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_unescaped() {
        let string = |text: &str| match literal_value(Kind::String, text, false) {
            Ok(Literal::String(text)) => Ok(text.to_string()),
            Ok(other) => panic!("{other:?}"),
            Err(message) => Err(message),
        };

        assert_eq!(string(r#""\xC3\u263A\303\n\`""#), Ok("\u{c3}\u{263a}\u{c3}\n`".to_owned()));
        assert_eq!(string(r"r'\n'"), Ok(r"\n".to_owned()));
        assert_eq!(string("'''a'\r\nb'''"), Ok("a'\nb".to_owned()));
        assert_eq!(string(r"'\udead'"), Err("invalid unicode code point"));
        assert_eq!(
            literal_value(Kind::Bytes, r"b'\xC3\303é'", false),
            Ok(Literal::Bytes([0xc3, 0xc3, 0xc3, 0xa9].into()))
        );
        assert_eq!(literal_value(Kind::Bytes, r"b'\u00e9'", false), Err(INVALID));
    }

    #[test]
    fn numbers_have_a_range() {
        assert_eq!(literal_value(Kind::Int, "9223372036854775808", true), Ok(Literal::Int(i64::MIN)));
        assert_eq!(literal_value(Kind::Int, "9223372036854775808", false), Err("invalid int literal"));
        assert_eq!(literal_value(Kind::Uint, "0xffu", false), Ok(Literal::Uint(255)));
        assert_eq!(literal_value(Kind::Float, "1.99e90000009", false), Err("invalid double literal"));
    }
}
