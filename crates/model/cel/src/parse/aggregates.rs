//! Grammar rules of aggregate literals: objects, lists and maps.

use super::recovery::Rule;
use super::token::{Kind, Token, TokenSet};
use super::{END, EXPRESSION, FIELD, OPTIONAL_EXPRESSION, Parsed, Parser};
use crate::ast::{Element, Entry, ExprKind, Field};
use crate::source::Position;

impl Parser<'_> {
    /// Object whose name has this number of tokens.
    pub(super) fn object(&mut self, tokens: usize) -> Parsed {
        let mut type_name = String::new();
        for _ in 0..tokens {
            let token = self.tokens.take()?;
            type_name += &self.tokens.text(token);
        }

        let brace = self.tokens.take()?;
        let close = TokenSet::of(&[Kind::Comma, Kind::RightBrace]);
        self.tokens.expect_one_of(11, FIELD | close)?;
        let fields = if FIELD.has(self.tokens.peek(0)?) {
            self.rule(Rule::Part, close, Self::fields)?
        } else {
            Vec::new()
        };
        self.close(12, Kind::RightBrace)?;

        let height = fields.iter().map(|field| self.height(field.value)).max().unwrap_or_default();
        let kind = ExprKind::Object { type_name: type_name.into(), fields };
        let id = self.ast.add(kind, Position(brace.start));
        self.set_height(id, height);
        Ok(id)
    }

    fn fields(&mut self) -> Parsed<Vec<Field>> {
        let mut fields = Vec::new();
        loop {
            let colon = TokenSet::of(&[Kind::Colon]);
            let name = self.rule(Rule::Part, colon, |parser| {
                parser.tokens.expect_one_of(13, FIELD)?;
                let question = parser.question()?;
                let name = parser.rule(Rule::Part, END, |parser| parser.field_name().map(Some))?;
                parser.check_optional(question);
                Ok(name.map(|(name, _)| (name, question.is_some())))
            })?;

            let colon = self.tokens.expect(14, Kind::Colon, EXPRESSION)?;
            let follow = TokenSet::of(&[Kind::Comma]) | END;
            let value = self.rule(Rule::Expression, follow, Self::expression)?;
            if let Some((name, optional)) = name {
                fields.push(Field { name, value, optional, position: Position(colon.start) });
            }

            if self.tokens.peek(0)? != Kind::Comma || !FIELD.has(self.tokens.peek(1)?) {
                return Ok(fields);
            }
            self.tokens.take()?;
        }
    }

    pub(super) fn list(&mut self) -> Parsed {
        let bracket = self.tokens.take()?;
        let close = TokenSet::of(&[Kind::Comma, Kind::RightBracket]);
        self.tokens.expect_one_of(16, OPTIONAL_EXPRESSION | close)?;
        let elements = if OPTIONAL_EXPRESSION.has(self.tokens.peek(0)?) {
            self.rule(Rule::Part, close, |parser| {
                let follow = TokenSet::of(&[Kind::Comma]) | END;
                let mut elements = vec![parser.element(follow)?];
                while parser.tokens.peek(0)? == Kind::Comma && OPTIONAL_EXPRESSION.has(parser.tokens.peek(1)?)
                {
                    parser.tokens.take()?;
                    elements.push(parser.element(follow)?);
                }
                Ok(elements)
            })?
        } else {
            Vec::new()
        };
        self.close(17, Kind::RightBracket)?;

        let height = elements.iter().map(|element| self.height(element.value)).max().unwrap_or_default();
        let id = self.ast.add(ExprKind::List(elements), Position(bracket.start));
        self.set_height(id, height);
        Ok(id)
    }

    pub(super) fn map(&mut self) -> Parsed {
        let brace = self.tokens.take()?;
        let close = TokenSet::of(&[Kind::Comma, Kind::RightBrace]);
        self.tokens.expect_one_of(18, OPTIONAL_EXPRESSION | close)?;
        let entries = if OPTIONAL_EXPRESSION.has(self.tokens.peek(0)?) {
            self.rule(Rule::Part, close, Self::entries)?
        } else {
            Vec::new()
        };
        self.close(19, Kind::RightBrace)?;

        let heights = entries.iter().map(|entry| self.height(entry.key).max(self.height(entry.value)));
        let height = heights.max().unwrap_or_default();
        let id = self.ast.add(ExprKind::Map(entries), Position(brace.start));
        self.set_height(id, height);
        Ok(id)
    }

    fn entries(&mut self) -> Parsed<Vec<Entry>> {
        let mut entries = Vec::new();
        loop {
            let key = self.element(TokenSet::of(&[Kind::Colon]))?;
            self.tokens.expect(20, Kind::Colon, EXPRESSION)?;
            let follow = TokenSet::of(&[Kind::Comma]) | END;
            let value = self.rule(Rule::Expression, follow, Self::expression)?;
            entries.push(Entry { key: key.value, value, optional: key.optional });

            if self.tokens.peek(0)? != Kind::Comma || !OPTIONAL_EXPRESSION.has(self.tokens.peek(1)?) {
                return Ok(entries);
            }
            self.tokens.take()?;
        }
    }

    /// Expression after an optional question mark.
    fn element(&mut self, follow: TokenSet) -> Parsed<Element> {
        let (value, optional) = self.rule(Rule::Part, follow, |parser| {
            parser.tokens.expect_one_of(21, OPTIONAL_EXPRESSION)?;
            let question = parser.question()?;
            let value = parser.rule(Rule::Expression, END, Self::expression)?;
            parser.check_optional(question);
            Ok((value, question.is_some()))
        })?;
        Ok(Element { value, optional })
    }

    /// Comma that may stand after the last element, and the closing bracket.
    fn close(&mut self, state: u8, kind: Kind) -> Parsed<()> {
        self.tokens.expect_one_of(state, TokenSet::of(&[Kind::Comma, kind]))?;
        if self.tokens.peek(0)? == Kind::Comma {
            self.tokens.take()?;
        }
        // The offset gives this token a state of its own.
        self.tokens.expect(state + 100, kind, END)?;
        Ok(())
    }

    fn check_optional(&mut self, question: Option<Token>) {
        if let Some(question) = question
            && !self.options.optional_syntax
        {
            self.report_error(Position(question.start), "unsupported syntax '?'");
        }
    }
}
