//! Parser: text to syntax tree. Macros are expanded while parsing.
//!
//! This file has the state of the parser. The grammar is in `operators`, `operands` and `aggregates`.

mod aggregates;
mod lexer;
mod macros;
mod operands;
mod operators;
mod recovery;
mod token;

pub(crate) use macros::Macros;
pub(crate) use recovery::Limits;

use crate::ast::{Ast, ExprId, ExprKind};
use crate::source::{CompileError, Issue, Position};
use recovery::{Rule, Stop, Tokens};
use token::{Kind, Token, TokenSet};

/// Language features and limits.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ParseOptions {
    /// `a.?b`, `a[?b]`, `[?a]`.
    pub(crate) optional_syntax: bool,
    /// Names of fields in backticks.
    pub(crate) escaped_identifiers: bool,
    pub(crate) macros: Macros,
    pub(crate) limits: Limits,
}

/// Tokens that begin an operand.
const OPERAND: TokenSet = TokenSet::of(&[
    Kind::LeftBracket,
    Kind::LeftBrace,
    Kind::LeftParenthesis,
    Kind::Dot,
    Kind::Minus,
    Kind::True,
    Kind::False,
    Kind::Null,
    Kind::Float,
    Kind::Int,
    Kind::Uint,
    Kind::String,
    Kind::Bytes,
    Kind::Identifier,
]);
const EXPRESSION: TokenSet = OPERAND.and(TokenSet::of(&[Kind::Not]));
const OPTIONAL_EXPRESSION: TokenSet = EXPRESSION.and(TokenSet::of(&[Kind::Question]));
const FIELD: TokenSet = TokenSet::of(&[Kind::Question, Kind::Identifier, Kind::EscapedIdentifier]);
const END: TokenSet = TokenSet::RULE_END;

/// Parses an expression.
///
/// # Errors
/// All syntax errors.
pub(crate) fn parse(text: &str, options: &ParseOptions) -> Result<Ast, CompileError> {
    let length = text.chars().count();
    if length > options.limits.length {
        let limit = options.limits.length;
        let message = format!("expression code point size exceeds limit: size: {length}, limit {limit}");
        return Err(CompileError::new(text, vec![Issue { position: None, message }]));
    }

    let tokens = Tokens::new(text, options.limits);
    let mut parser = Parser {
        tokens,
        options,
        ast: Ast::default(),
        heights: Vec::new(),
        too_deep: false,
        issues: Vec::new(),
    };
    let outcome = parser.start();

    let mut issues = std::mem::take(&mut parser.tokens.issues);
    match outcome {
        Ok(root) => parser.ast.root = root,
        // The syntax tree is not complete, so only syntax errors are reported.
        Err(_) => parser.issues.clear(),
    }
    if parser.too_deep {
        let message = "max recursion depth exceeded".to_owned();
        parser.issues.push(Issue { position: None, message });
    }

    issues.append(&mut parser.issues);
    if issues.is_empty() { Ok(parser.ast) } else { Err(CompileError::new(text, issues)) }
}

struct Parser<'a> {
    tokens: Tokens,
    options: &'a ParseOptions,
    ast: Ast,
    /// Height of each expression, in operators and selections.
    heights: Vec<u32>,
    too_deep: bool,
    /// Errors other than syntax errors.
    issues: Vec<Issue>,
}

type Parsed<T = ExprId> = Result<T, Stop>;

impl Parser<'_> {
    fn rule<T: Default>(
        &mut self,
        rule: Rule,
        follow: TokenSet,
        body: impl FnOnce(&mut Self) -> Parsed<T>,
    ) -> Parsed<T> {
        let state = self.tokens.enter(rule, follow)?;
        let result = body(self);
        self.tokens.leave(rule, state, result)
    }

    fn start(&mut self) -> Parsed {
        let end = TokenSet::of(&[Kind::End]);
        let expression = self.rule(Rule::Expression, end, Self::expression)?;
        match self.tokens.expect(1, Kind::End, end) {
            Err(stop @ Stop::Mismatch(_)) => {
                // The first rule has no caller, so recovering from its error only reports it.
                let state = self.tokens.enter(Rule::Part, end)?;
                self.tokens.leave::<ExprId>(Rule::Part, state, Err(stop))?;
            }
            other => {
                other?;
            }
        }
        Ok(expression)
    }

    fn question(&mut self) -> Parsed<Option<Token>> {
        if self.tokens.peek(0)? == Kind::Question { self.tokens.take().map(Some) } else { Ok(None) }
    }

    /// Operator as a call of its function.
    fn operation(&mut self, function: &str, arguments: Vec<ExprId>, token: Token) -> ExprId {
        let height = arguments.iter().map(|id| self.height(*id)).max().unwrap_or_default() + 1;
        let id = self.ast.call(function, arguments, Position(token.start));
        self.set_height(id, height);
        id
    }

    fn report_error(&mut self, position: Position, message: &str) -> ExprId {
        self.issues.push(Issue { position: Some(position), message: message.to_owned() });
        self.ast.add(ExprKind::Missing, position)
    }

    fn height(&self, id: ExprId) -> u32 {
        self.heights.get(id.index()).copied().unwrap_or_default()
    }

    fn set_height(&mut self, id: ExprId, height: u32) {
        if height as usize > self.options.limits.depth {
            self.too_deep = true;
        }

        if self.heights.len() <= id.index() {
            self.heights.resize(id.index() + 1, 0);
        }
        self.heights[id.index()] = height;
    }
}
