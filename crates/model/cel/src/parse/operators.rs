//! Grammar rules of operators, from the lowest precedence to the highest: `?:`, `||`, `&&`, relations,
//! arithmetic and signs.

use super::recovery::Rule;
use super::token::{Kind, Token, TokenSet};
use super::{END, EXPRESSION, OPERAND, Parsed, Parser};
use crate::ast::{ExprId, operator};
use crate::source::Position;

const RELATIONS: TokenSet = TokenSet::of(&[
    Kind::Equals,
    Kind::NotEquals,
    Kind::In,
    Kind::Less,
    Kind::LessEquals,
    Kind::GreaterEquals,
    Kind::Greater,
]);
const CALCULATIONS: TokenSet =
    TokenSet::of(&[Kind::Star, Kind::Slash, Kind::Percent, Kind::Plus, Kind::Minus]);

impl Parser<'_> {
    pub(super) fn expression(&mut self) -> Parsed {
        let condition = self.rule(Rule::Or, TokenSet::of(&[Kind::Question]) | END, Self::or)?;
        if self.tokens.peek(0)? != Kind::Question {
            return Ok(condition);
        }

        let question = self.tokens.take()?;
        let if_true = self.rule(Rule::Or, TokenSet::of(&[Kind::Colon]), Self::or)?;
        self.tokens.expect(2, Kind::Colon, EXPRESSION)?;
        let if_false = self.rule(Rule::Expression, END, Self::expression)?;
        Ok(self.operation(operator::CONDITIONAL, vec![condition, if_true, if_false], question))
    }

    fn or(&mut self) -> Parsed {
        self.logic(Rule::And, Kind::Or, operator::OR, Self::and)
    }

    fn and(&mut self) -> Parsed {
        self.logic(Rule::Relation, Kind::And, operator::AND, |parser| parser.relation(0))
    }

    fn logic(&mut self, rule: Rule, kind: Kind, function: &str, term: fn(&mut Self) -> Parsed) -> Parsed {
        let follow = TokenSet::of(&[kind]) | END;
        let mut terms = vec![self.rule(rule, follow, term)?];
        let mut operators = Vec::new();
        while self.tokens.peek(0)? == kind {
            operators.push(self.tokens.take()?);
            terms.push(self.rule(rule, follow, term)?);
        }
        Ok(self.balanced(function, &terms, &operators))
    }

    /// Joins terms into a balanced tree, so that a long chain does not exceed the depth limit. There is one operator
    /// less than there are terms.
    fn balanced(&mut self, function: &str, terms: &[ExprId], operators: &[Token]) -> ExprId {
        if operators.is_empty() {
            return terms[0];
        }

        let middle = operators.len() / 2;
        let left = self.balanced(function, &terms[..=middle], &operators[..middle]);
        let right = self.balanced(function, &terms[middle + 1..], &operators[middle + 1..]);

        let height = self.height(left).max(self.height(right));
        let id = self.ast.call(function, vec![left, right], Position(operators[middle].start));
        self.set_height(id, height);
        id
    }

    fn relation(&mut self, precedence: u8) -> Parsed {
        let mut left = self.rule(Rule::Calculation, RELATIONS | END, |parser| parser.calculation(0))?;
        while precedence == 0 && RELATIONS.has(self.tokens.peek(0)?) {
            let token = self.tokens.take()?;
            let right = self.rule(Rule::Relation, RELATIONS | END, |parser| parser.relation(1))?;
            left = self.operation(binary_operator(token.kind), vec![left, right], token);
        }
        Ok(left)
    }

    /// Sums and products. Operators with less than this precedence belong to the caller.
    fn calculation(&mut self, precedence: u8) -> Parsed {
        let mut left = self.rule(Rule::Unary, CALCULATIONS | END, Self::unary)?;
        loop {
            let operator_precedence = match self.tokens.peek(0)? {
                Kind::Plus | Kind::Minus => 0,
                Kind::Star | Kind::Slash | Kind::Percent => 1,
                _ => return Ok(left),
            };
            if operator_precedence < precedence {
                return Ok(left);
            }

            let token = self.tokens.take()?;
            let follow = CALCULATIONS | END;
            let right =
                self.rule(Rule::Calculation, follow, |parser| parser.calculation(operator_precedence + 1))?;
            left = self.operation(binary_operator(token.kind), vec![left, right], token);
        }
    }

    fn unary(&mut self) -> Parsed {
        self.tokens.expect_one_of(3, EXPRESSION)?;
        match self.tokens.peek(0)? {
            Kind::Not => self.prefixed(Kind::Not, operator::NOT),
            Kind::Minus => match self.tokens.peek(1)? {
                // The sign belongs to the number.
                Kind::Int | Kind::Float => self.rule(Rule::Member, END, Self::member),
                next if OPERAND.has(next) => self.prefixed(Kind::Minus, operator::NEGATE),
                _ => Err(self.tokens.no_alternative(1)),
            },
            _ => self.rule(Rule::Member, END, Self::member),
        }
    }

    /// Operand after one or more signs. Two signs cancel each other.
    fn prefixed(&mut self, sign: Kind, function: &str) -> Parsed {
        let first = self.tokens.take()?;
        let mut count = 1;
        loop {
            self.tokens.expect_repetition(4, OPERAND | TokenSet::of(&[sign]))?;
            if self.tokens.peek(0)? != sign {
                break;
            }
            if sign == Kind::Minus && !OPERAND.has(self.tokens.peek(1)?) {
                return Err(self.tokens.no_alternative(1));
            }
            self.tokens.take()?;
            count += 1;
        }

        let operand = self.rule(Rule::Member, END, Self::member)?;
        if count % 2 == 0 {
            return Ok(operand);
        }

        let id = self.ast.call(function, vec![operand], Position(first.start));
        let height = self.height(operand);
        self.set_height(id, height);
        Ok(id)
    }
}

fn binary_operator(kind: Kind) -> &'static str {
    match kind {
        Kind::Equals => operator::EQUALS,
        Kind::NotEquals => operator::NOT_EQUALS,
        Kind::In => operator::IN,
        Kind::Less => operator::LESS,
        Kind::LessEquals => operator::LESS_EQUALS,
        Kind::Greater => operator::GREATER,
        Kind::GreaterEquals => operator::GREATER_EQUALS,
        Kind::Star => operator::MULTIPLY,
        Kind::Slash => operator::DIVIDE,
        Kind::Percent => operator::MODULO,
        Kind::Minus => operator::SUBTRACT,
        _ => operator::ADD,
    }
}
