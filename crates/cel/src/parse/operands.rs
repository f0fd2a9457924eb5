//! Grammar rules of operands: names, literals, calls, selections and indexes.

use super::recovery::Rule;
use super::token::{Kind, Token, TokenSet};
use super::{END, EXPRESSION, FIELD, OPERAND, OPTIONAL_EXPRESSION, Parsed, Parser, literal};
use crate::ast::{Call, ExprId, ExprKind, operator};
use crate::reserved::is_reserved;
use crate::source::Position;
use pintle_meta::Str;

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
        Ok(match literal::literal_value(token.kind, &text, is_negative) {
            Ok(literal) => self.ast.add(ExprKind::Literal(literal), Position(first.start)),
            Err(message) => self.report_error(Position(first.start), message),
        })
    }
}
