//! Macros: calls that are replaced by other expressions while parsing.

use crate::ast::{ACCUMULATOR, Ast, Call, Comprehension, Element, ExprId, ExprKind, Literal, operator};
use crate::source::Position;
use pintle_meta::Str;

/// Which macros exist, besides `has` and the loops with one variable.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Macros {
    /// `optMap`, `optFlatMap`.
    pub(crate) optionals: bool,
    /// Loops with two variables, `transformList`, `transformMap`, `transformMapEntry`.
    pub(crate) two_variables: bool,
    /// `sortBy`.
    pub(crate) lists: bool,
    /// `cel.bind`.
    pub(crate) bindings: bool,
}

/// Expanded expression, or the argument that is wrong and why.
type Expansion = Result<ExprId, (ExprId, String)>;

impl Macros {
    /// Expands a call at `position`. `None` if it is not a macro.
    pub(super) fn expand(
        self,
        ast: &mut Ast,
        name: &str,
        target: Option<ExprId>,
        arguments: &[ExprId],
        position: Position,
    ) -> Option<Expansion> {
        // After a syntax error in an argument, only that error matters.
        if target.iter().chain(arguments).any(|id| *id == ExprId::default()) {
            return None;
        }

        let mut builder = ExprBuilder { ast, position };
        Some(match (name, target, arguments) {
            ("has", None, [field]) => builder.make_has(*field),
            ("all" | "exists" | "exists_one" | "existsOne", Some(range), [variable, predicate]) => {
                builder.make_quantifier(name, range, &[*variable], *predicate)
            }
            ("all" | "exists" | "exists_one" | "existsOne", Some(range), [first, second, predicate])
                if self.two_variables =>
            {
                builder.make_quantifier(name, range, &[*first, *second], *predicate)
            }
            ("map", Some(range), [variable, transform]) => {
                builder.make_map(range, *variable, None, *transform)
            }
            ("map", Some(range), [variable, filter, transform]) => {
                builder.make_map(range, *variable, Some(*filter), *transform)
            }
            ("filter", Some(range), [variable, filter]) => {
                builder.make_map(range, *variable, Some(*filter), *variable)
            }
            ("optMap" | "optFlatMap", Some(target), [variable, transform]) if self.optionals => {
                builder.make_opt_map(name, target, *variable, *transform)
            }
            (
                "transformList" | "transformMap" | "transformMapEntry",
                Some(range),
                [first, second, rest @ ..],
            ) if self.two_variables && matches!(rest.len(), 1 | 2) => {
                builder.make_transform(name, range, [*first, *second], rest)
            }
            ("sortBy", Some(list), [variable, key]) if self.lists => {
                builder.make_sort_by(list, *variable, *key)
            }
            ("bind", Some(target), [variable, value, body])
                if self.bindings && extract_ident(builder.ast, target).is_some_and(|name| name == "cel") =>
            {
                builder.make_bind(*variable, *value, *body)
            }
            _ => return None,
        })
    }
}

/// Builds expressions at the position of the macro.
struct ExprBuilder<'a> {
    ast: &'a mut Ast,
    position: Position,
}

impl ExprBuilder<'_> {
    fn add(&mut self, kind: ExprKind) -> ExprId {
        self.ast.add(kind, self.position)
    }

    fn literal(&mut self, literal: Literal) -> ExprId {
        self.add(ExprKind::Literal(literal))
    }

    fn ident(&mut self, name: &str) -> ExprId {
        self.add(ExprKind::Ident(name.into()))
    }

    fn accumulator(&mut self) -> ExprId {
        self.ident(ACCUMULATOR)
    }

    fn call(&mut self, function: &str, arguments: Vec<ExprId>) -> ExprId {
        self.ast.call(function, arguments, self.position)
    }

    fn member_call(&mut self, target: ExprId, function: &str, arguments: Vec<ExprId>) -> ExprId {
        self.add(ExprKind::Call(Call { function: function.into(), target: Some(target), arguments }))
    }

    fn list(&mut self, values: &[ExprId]) -> ExprId {
        let elements = values.iter().map(|value| Element { value: *value, optional: false });
        self.add(ExprKind::List(elements.collect()))
    }

    fn make_has(&mut self, field: ExprId) -> Expansion {
        match self.ast.kind(field).clone() {
            ExprKind::Select { operand, field, test: false } => {
                Ok(self.add(ExprKind::Select { operand, field, test: true }))
            }
            _ => Err((field, "invalid argument to has() macro".to_owned())),
        }
    }

    /// Names of the variables of a loop.
    fn variables(
        &self,
        arguments: &[ExprId],
        error_message: &str,
    ) -> Result<(Str, Option<Str>), (ExprId, String)> {
        let mut names = Vec::with_capacity(2);
        for argument in arguments {
            let name =
                extract_ident(self.ast, *argument).ok_or_else(|| (*argument, error_message.to_owned()))?;
            names.push(name.clone());
        }

        if names.len() == 2 && names[0] == names[1] {
            return Err((arguments[1], format!("duplicate variable name: {}", names[0])));
        }
        if let Some(index) = names.iter().position(|name| name == "__result__") {
            return Err((arguments[index], "iteration variable overwrites accumulator variable".to_owned()));
        }

        let second = if names.len() == 2 { names.pop() } else { None };
        Ok((names.remove(0), second))
    }

    fn make_quantifier(
        &mut self,
        name: &str,
        range: ExprId,
        variables: &[ExprId],
        predicate: ExprId,
    ) -> Expansion {
        let (variable, second_variable) = self.variables(variables, "argument must be a simple name")?;

        let result = self.accumulator();
        let (initial, condition, step, result) = match name {
            "all" => {
                let accumulator = self.accumulator();
                let condition = self.call(operator::NOT_STRICTLY_FALSE, vec![accumulator]);
                let accumulator = self.accumulator();
                let step = self.call(operator::AND, vec![accumulator, predicate]);
                (self.literal(Literal::Bool(true)), condition, step, result)
            }
            "exists" => {
                let accumulator = self.accumulator();
                let not = self.call(operator::NOT, vec![accumulator]);
                let condition = self.call(operator::NOT_STRICTLY_FALSE, vec![not]);
                let accumulator = self.accumulator();
                let step = self.call(operator::OR, vec![accumulator, predicate]);
                (self.literal(Literal::Bool(false)), condition, step, result)
            }
            _ => {
                let accumulator = self.accumulator();
                let one = self.literal(Literal::Int(1));
                let incremented = self.call(operator::ADD, vec![accumulator, one]);
                let unchanged = self.accumulator();
                let step = self.call(operator::CONDITIONAL, vec![predicate, incremented, unchanged]);
                let one = self.literal(Literal::Int(1));
                let result = self.call(operator::EQUALS, vec![result, one]);
                (self.literal(Literal::Int(0)), self.literal(Literal::Bool(true)), step, result)
            }
        };

        let accumulator = ACCUMULATOR.into();
        Ok(self.add(ExprKind::Comprehension(Box::new(Comprehension {
            range,
            variable,
            second_variable,
            accumulator,
            initial,
            condition,
            step,
            result,
        }))))
    }

    fn make_map(
        &mut self,
        range: ExprId,
        variable: ExprId,
        filter: Option<ExprId>,
        transform: ExprId,
    ) -> Expansion {
        let variables = self.variables(&[variable], "argument is not an identifier")?;
        let initial = self.list(&[]);
        let item = self.list(&[transform]);
        let accumulator = self.accumulator();
        let step = self.call(operator::ADD, vec![accumulator, item]);
        Ok(self.accumulate(range, variables, initial, filter, step))
    }

    /// Loop that adds to its accumulator, for elements that pass the filter.
    fn accumulate(
        &mut self,
        range: ExprId,
        (variable, second_variable): (Str, Option<Str>),
        initial: ExprId,
        filter: Option<ExprId>,
        mut step: ExprId,
    ) -> ExprId {
        if let Some(filter) = filter {
            let unchanged = self.accumulator();
            step = self.call(operator::CONDITIONAL, vec![filter, step, unchanged]);
        }

        let condition = self.literal(Literal::Bool(true));
        let result = self.accumulator();
        let accumulator = ACCUMULATOR.into();
        self.add(ExprKind::Comprehension(Box::new(Comprehension {
            range,
            variable,
            second_variable,
            accumulator,
            initial,
            condition,
            step,
            result,
        })))
    }

    fn make_transform(
        &mut self,
        name: &str,
        range: ExprId,
        variables: [ExprId; 2],
        rest: &[ExprId],
    ) -> Expansion {
        let names = self.variables(&variables, "argument must be a simple name")?;
        let (filter, transform) = match rest {
            [filter, transform] => (Some(*filter), *transform),
            _ => (None, rest[0]),
        };

        let accumulator = self.accumulator();
        let (initial, step) = if name == "transformList" {
            let item = self.list(&[transform]);
            (self.list(&[]), self.call(operator::ADD, vec![accumulator, item]))
        } else {
            let mut arguments = vec![accumulator];
            if name == "transformMap" {
                arguments.push(self.ident(&names.0));
            }
            arguments.push(transform);
            (self.add(ExprKind::Map(Vec::new())), self.call(operator::MAP_INSERT, arguments))
        };

        Ok(self.accumulate(range, names, initial, filter, step))
    }

    /// Expression in which `variable` is `value`: a loop over nothing whose accumulator is the variable.
    fn bind(&mut self, variable: Str, value: ExprId, body: ExprId) -> ExprId {
        let range = self.list(&[]);
        let condition = self.literal(Literal::Bool(false));
        let step = self.ident(&variable);
        self.add(ExprKind::Comprehension(Box::new(Comprehension {
            range,
            variable: "#unused".into(),
            second_variable: None,
            accumulator: variable,
            initial: value,
            condition,
            step,
            result: body,
        })))
    }

    fn make_bind(&mut self, variable: ExprId, value: ExprId, body: ExprId) -> Expansion {
        let name = extract_ident(self.ast, variable).cloned();
        let name = name
            .ok_or_else(|| (variable, "cel.bind() variable names must be simple identifiers".to_owned()))?;
        Ok(self.bind(name, value, body))
    }

    fn make_opt_map(&mut self, name: &str, target: ExprId, variable: ExprId, transform: ExprId) -> Expansion {
        let variable = extract_ident(self.ast, variable)
            .cloned()
            .ok_or_else(|| (variable, format!("{name}() variable name must be a simple identifier")))?;

        let is_present = self.member_call(target, "hasValue", Vec::new());
        let value = self.member_call(target, "value", Vec::new());
        let mut result = self.bind(variable, value, transform);
        if name == "optMap" {
            result = self.call("optional.of", vec![result]);
        }

        let none = self.call("optional.none", Vec::new());
        Ok(self.call(operator::CONDITIONAL, vec![is_present, result, none]))
    }

    fn make_sort_by(&mut self, list: ExprId, variable: ExprId, key: ExprId) -> Expansion {
        if matches!(self.ast.kind(list), ExprKind::Literal(_) | ExprKind::Map(_) | ExprKind::Object { .. }) {
            let message =
                "sortBy can only be applied to a list, identifier, comprehension, call or select expression";
            return Err((list, message.to_owned()));
        }

        const INPUT: &str = "@__sortBy_input__";
        let input = self.ident(INPUT);
        let keys = self.make_map(input, variable, None, key)?;
        let input = self.ident(INPUT);
        let sorted = self.member_call(input, "@sortByAssociatedKeys", vec![keys]);
        Ok(self.bind(INPUT.into(), list, sorted))
    }
}

fn extract_ident(ast: &Ast, id: ExprId) -> Option<&Str> {
    match ast.kind(id) {
        ExprKind::Ident(name) => Some(name),
        _ => None,
    }
}
