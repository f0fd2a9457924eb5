//! Type checker: determines the type of each expression, and the functions and variables behind its names.

mod constants;
mod literals;
mod unify;

pub(crate) use literals::Patterns;

use crate::ast::{Ast, Call, Comprehension, Element, Entry, ExprId, ExprKind, Field, Literal, operator};
use crate::declarations::{Function, Overload};
use crate::environment::{Environment, is_mixed_comparison};
use crate::source::{CompileError, Problem};
use crate::types::{ObjectType, Type};
use constants::Constants;
use pintle_meta::Str;
use std::sync::Arc;
use unify::{Substitutions, most_general};

const TOO_LARGE: &str = "the type of the expression is too large";

/// Syntax tree with the results of the checker.
#[derive(Debug)]
pub(crate) struct Checked {
    pub(crate) ast: Ast,
    types: Vec<Type>,
    references: Vec<Option<Reference>>,
    pub(crate) patterns: Patterns,
    pub(crate) constants: Constants,
}

/// What a name stands for.
#[derive(Clone, Debug)]
pub(crate) enum Reference {
    /// Variable of a loop.
    Local(Str),
    /// Variable of the environment.
    Variable(Str),
    Type(Type),
    /// Overloads that can fit. More than one if the types of the arguments are only known later.
    Function {
        name: Str,
        overloads: Vec<Arc<Overload>>,
        /// The part before the dot belongs to the name: `sets.contains(a, b)`.
        is_qualified: bool,
    },
}

impl Checked {
    pub(crate) fn ty(&self, id: ExprId) -> &Type {
        &self.types[id.index()]
    }

    pub(crate) fn reference(&self, id: ExprId) -> Option<&Reference> {
        self.references[id.index()].as_ref()
    }

    /// Names of the variables that the expression reads. Some occur several times.
    pub(crate) fn variables(&self) -> impl Iterator<Item = &Str> {
        self.references.iter().flatten().filter_map(|reference| match reference {
            Reference::Variable(name) => Some(name),
            _ => None,
        })
    }

    /// Ids of the overloads of a call.
    pub(crate) fn overloads(&self, id: ExprId) -> impl Iterator<Item = &Arc<Overload>> {
        let overloads = match self.reference(id) {
            Some(Reference::Function { overloads, .. }) => overloads.as_slice(),
            _ => &[],
        };
        overloads.iter()
    }
}

/// Checks a parsed expression.
///
/// # Errors
/// All errors of its types.
pub(crate) fn check(text: &str, ast: Ast, environment: &Environment) -> Result<Checked, CompileError> {
    let mut checker = Checker {
        environment,
        types: vec![None; ast.len()],
        references: vec![None; ast.len()],
        substitutions: Substitutions::new(ast.len()),
        locals: Vec::new(),
        variables: 0,
        problems: Vec::new(),
        ast: &ast,
    };
    let root = ast.root;
    checker.expression(root);
    let Checker { types, references, substitutions, problems, .. } = checker;
    let types =
        types.into_iter().map(|ty| ty.map_or(Type::Dyn, |ty| substitutions.apply(&ty, true))).collect();
    if substitutions.is_exhausted() {
        let message = TOO_LARGE.to_owned();
        return Err(CompileError::new(text, vec![Problem { position: None, message }]));
    }
    let options = environment.options;
    if !problems.is_empty() && !options.unchecked {
        return Err(CompileError::new(text, problems));
    }
    let patterns = Patterns::new(&ast);
    let mut checked = Checked { ast, types, references, patterns, constants: Constants::default() };
    checked.constants = Constants::new(&checked);

    let checks_literals = options.checks_literals && !options.unchecked;
    let problems = if checks_literals { literals::check(&checked) } else { Vec::new() };
    if problems.is_empty() { Ok(checked) } else { Err(CompileError::new(text, problems)) }
}

struct Checker<'a> {
    ast: &'a Ast,
    environment: &'a Environment,
    types: Vec<Option<Type>>,
    references: Vec<Option<Reference>>,
    substitutions: Substitutions,
    /// Variables of loops, innermost last.
    locals: Vec<(Str, Type)>,
    /// Number of type variables.
    variables: usize,
    problems: Vec<Problem>,
}

impl<'a> Checker<'a> {
    /// Type of an expression. Macros use some expressions twice, which have the same type then.
    fn expression(&mut self, id: ExprId) -> Type {
        if let Some(known) = &self.types[id.index()] {
            return known.clone();
        }
        if self.substitutions.is_exhausted() {
            return Type::Error;
        }

        let ast = self.ast;
        let ty = match ast.kind(id) {
            ExprKind::Missing => Type::Error,
            ExprKind::Literal(literal) => literal_type(literal),
            ExprKind::Ident(name) => self.ident(id, name),
            ExprKind::Select { operand, field, test } => self.select(id, *operand, field, *test),
            ExprKind::Call(call) if call.function == operator::OPTIONAL_SELECT => {
                self.optional_select(id, call)
            }
            ExprKind::Call(call) => self.call(id, call),
            ExprKind::List(elements) => self.list(elements),
            ExprKind::Map(entries) => self.map(entries),
            ExprKind::Object { type_name, fields } => self.object(id, type_name, fields),
            ExprKind::Comprehension(comprehension) => self.comprehension(comprehension),
        };
        let ty = if self.substitutions.is_small(&ty) {
            ty
        } else {
            self.problem(id, TOO_LARGE.to_owned());
            Type::Error
        };
        self.types[id.index()] = Some(ty.clone());
        ty
    }

    fn problem(&mut self, id: ExprId, message: String) {
        self.problems.push(Problem { position: Some(self.ast.position(id)), message });
    }

    fn undeclared(&mut self, id: ExprId, name: &str) -> Type {
        let container = &self.environment.container;
        self.problem(id, format!("undeclared reference to '{name}' (in container '{container}')"));
        Type::Error
    }

    fn mismatch(&mut self, id: ExprId, expected: &Type, found: &Type) {
        self.problem(id, format!("expected type '{expected}' but found '{found}'"));
    }

    fn new_variable(&mut self) -> Type {
        self.variables += 1;
        Type::Variable(format!("_var{}", self.variables - 1).into())
    }

    /// Declaration behind a name, unless it is unknown.
    fn lookup(&mut self, name: &str) -> Option<(Reference, Type)> {
        if !name.starts_with('.')
            && let Some((name, ty)) = self.locals.iter().rev().find(|(local, _)| local == name)
        {
            return Some((Reference::Local(name.clone()), ty.clone()));
        }
        self.environment.candidates(name).find_map(|name| {
            if let Some(ty) = self.environment.variables.get(&name) {
                return Some((Reference::Variable(name), ty.clone()));
            }
            let ty = self.environment.named_type(&name)?;
            let of_type = Type::Type(Some(Arc::new(ty.clone())));
            Some((Reference::Type(ty), of_type))
        })
    }

    fn ident(&mut self, id: ExprId, name: &str) -> Type {
        match self.lookup(name) {
            Some((reference, ty)) => {
                self.references[id.index()] = Some(reference);
                ty
            }
            None => self.undeclared(id, name),
        }
    }

    fn select(&mut self, id: ExprId, operand: ExprId, field: &str, test: bool) -> Type {
        // `a.b` can be the name of a variable. The first part decides if it is a variable of a loop.
        if !test
            && let Some(name) = self.ast.qualified_name(id)
            && !self.locals.iter().any(|(local, _)| name.split('.').next() == Some(local.as_str()))
            && let Some((reference, ty)) = self.lookup(&name)
        {
            self.references[id.index()] = Some(reference);
            return ty;
        }
        let ty = self.field(id, operand, field, false);
        if test { Type::Bool } else { self.substitutions.apply(&ty, false) }
    }

    fn optional_select(&mut self, id: ExprId, call: &Call) -> Type {
        let [operand, field] = call.arguments[..] else { return Type::Error };
        let ExprKind::Literal(Literal::String(name)) = self.ast.kind(field) else { return Type::Error };
        if let Some(Function { name, overloads }) = self.function(operator::OPTIONAL_SELECT).cloned() {
            self.references[id.index()] = Some(Reference::Function { name, overloads, is_qualified: false });
        }
        let ty = self.field(id, operand, name, true);
        self.substitutions.apply(&ty, false)
    }

    fn field(&mut self, id: ExprId, operand: ExprId, field: &str, optional: bool) -> Type {
        let operand = self.expression(operand);
        let operand = self.substitutions.apply(&operand, false);
        let target = operand.as_optional().unwrap_or(&operand);
        let ty = match target {
            Type::Map(_, value) => Type::clone(value),
            Type::Object(object) => self.object_field(id, object, field).unwrap_or(Type::Error),
            Type::Variable(_) => {
                self.substitutions.assign(&Type::Dyn, target);
                Type::Dyn
            }
            _ => {
                if !target.is_dyn_or_error() {
                    self.problem(id, format!("type '{target}' does not support field selection"));
                }
                Type::Dyn
            }
        };
        if optional || operand.as_optional().is_some() { Type::optional(ty) } else { ty }
    }

    fn object_field(&mut self, id: ExprId, object: &ObjectType, field: &str) -> Option<Type> {
        let ty = object.fields.field(field);
        if ty.is_none() {
            self.problem(id, format!("undefined field '{field}'"));
        }
        ty
    }

    fn function(&self, name: &str) -> Option<&'a Function> {
        let environment = self.environment;
        environment.candidates(name).find_map(|name| environment.functions.get(&name))
    }

    fn call(&mut self, id: ExprId, call: &Call) -> Type {
        let mut arguments: Vec<Type> = call.arguments.iter().map(|id| self.expression(*id)).collect();
        let Some(target) = call.target else {
            let Some(function) = self.function(&call.function) else {
                return self.undeclared(id, &call.function);
            };
            return self.resolve(id, function, &call.arguments, arguments, false, false);
        };
        // `a.b(c)` calls the function `a.b`, or `b` with `a` as its first argument.
        if let Some(prefix) = self.ast.qualified_name(target)
            && let Some(function) = self.function(&format!("{prefix}.{}", call.function))
        {
            return self.resolve(id, function, &call.arguments, arguments, false, true);
        }
        let receiver = self.expression(target);
        let Some(function) = self.function(&call.function) else {
            return self.undeclared(id, &call.function);
        };
        arguments.insert(0, receiver);
        self.resolve(id, function, &call.arguments, arguments, true, false)
    }

    /// Finds the overloads for arguments of these types.
    fn resolve(
        &mut self,
        id: ExprId,
        function: &Function,
        ids: &[ExprId],
        arguments: Vec<Type>,
        is_member: bool,
        is_qualified: bool,
    ) -> Type {
        let reference =
            |overloads| Reference::Function { name: function.name.clone(), overloads, is_qualified };
        if matches!(function.name.as_str(), operator::AND | operator::OR) {
            let mut result = Type::Bool;
            for (id, ty) in ids.iter().zip(&arguments) {
                if !self.substitutions.assign(ty, &Type::Bool) {
                    self.mismatch(*id, &Type::Bool, ty);
                    result = Type::Error;
                }
            }
            self.references[id.index()] = Some(reference(function.overloads.clone()));
            return result;
        }
        let mut result: Option<Type> = None;
        let mut fitting = Vec::new();
        let mixed = self.environment.options.mixed_comparisons;
        for overload in function.overloads.iter().filter(|overload| overload.is_member == is_member) {
            if !mixed && is_mixed_comparison(&function.name, overload) {
                continue;
            }
            let mut fresh = Substitutions::new(overload.arguments.len());
            for variable in &overload.variables {
                fresh.set(variable, self.new_variable());
            }
            let wanted: Vec<Type> = overload.arguments.iter().map(|ty| fresh.apply(ty, false)).collect();
            if !self.substitutions.assign_all(&arguments, &wanted) {
                continue;
            }
            let ty = self.substitutions.apply(&fresh.apply(&overload.result, false), false);
            result = Some(match result {
                Some(Type::Dyn) => Type::Dyn,
                Some(other) if other != ty => Type::Dyn,
                _ => ty,
            });
            fitting.push(Arc::clone(overload));
        }
        if let Some(result) = result {
            self.references[id.index()] = Some(reference(fitting));
            return result;
        }
        if self.environment.options.unchecked {
            // The values decide.
            let same = |overload: &&Arc<Overload>| overload.is_member == is_member;
            let overloads = function.overloads.iter().filter(same).cloned().collect();
            self.references[id.index()] = Some(reference(overloads));
            return Type::Dyn;
        }
        let mut types: Vec<String> =
            arguments.iter().map(|ty| self.substitutions.apply(ty, true).to_string()).collect();
        let receiver = if is_member { format!("{}.", types.remove(0)) } else { String::new() };
        let signature = format!("{receiver}({})", types.join(", "));
        self.problem(
            id,
            format!("found no matching overload for '{}' applied to '{signature}'", function.name),
        );
        Type::Error
    }

    fn list(&mut self, elements: &[Element]) -> Type {
        let mut common = None;
        for element in elements {
            let ty = self.expression(element.value);
            let ty = if element.optional { self.optional_value(element.value, ty) } else { ty };
            common = Some(self.join(common, ty));
        }
        let item = common.unwrap_or_else(|| self.new_variable());
        Type::list(item)
    }

    fn map(&mut self, entries: &[Entry]) -> Type {
        let mut keys = None;
        let mut values = None;
        for entry in entries {
            let key = self.expression(entry.key);
            keys = Some(self.join(keys, key));
            let value = self.expression(entry.value);
            let value = if entry.optional { self.optional_value(entry.value, value) } else { value };
            values = Some(self.join(values, value));
        }
        let key = keys.unwrap_or_else(|| self.new_variable());
        let value = values.unwrap_or_else(|| self.new_variable());
        Type::map(key, value)
    }

    /// Type of the value in an optional element.
    fn optional_value(&mut self, id: ExprId, ty: Type) -> Type {
        if let Some(value) = ty.as_optional() {
            return value.clone();
        }
        if !ty.is_dyn() {
            self.mismatch(id, &Type::optional(ty.clone()), &ty);
        }
        ty
    }

    /// Common type of the elements so far and the next one.
    fn join(&mut self, previous: Option<Type>, current: Type) -> Type {
        let Some(previous) = previous else { return current };
        if self.substitutions.assign(&previous, &current) {
            return most_general(&previous, &current).clone();
        }
        Type::Dyn
    }

    fn object(&mut self, id: ExprId, type_name: &str, fields: &[Field]) -> Type {
        let ty = match self.lookup(type_name) {
            None => return self.undeclared(id, type_name),
            Some((Reference::Type(ty), _)) => ty,
            Some((_, ty)) => {
                self.problem(id, format!("'{ty}' is not a type"));
                return Type::Error;
            }
        };
        let Type::Object(object) = &ty else {
            self.problem(id, format!("'{}' is not a message type", ty.name()));
            return Type::Error;
        };
        self.references[id.index()] = Some(Reference::Type(ty.clone()));
        for field in fields {
            let value = self.expression(field.value);
            let value = if field.optional { self.optional_value(field.value, value) } else { value };
            let Some(wanted) = object.fields.field(&field.name) else {
                let message = format!("undefined field '{}'", field.name);
                self.problems.push(Problem { position: Some(field.position), message });
                continue;
            };
            if !self.substitutions.assign(&wanted, &value) {
                let message = format!(
                    "expected type of field '{}' is '{wanted}' but provided type is '{value}'",
                    field.name
                );
                self.problems.push(Problem { position: Some(field.position), message });
            }
        }
        ty
    }

    fn comprehension(&mut self, comprehension: &Comprehension) -> Type {
        let range = self.expression(comprehension.range);
        let accumulator = self.expression(comprehension.initial);
        let range = self.substitutions.apply(&range, false);
        let has_two = comprehension.second_variable.is_some();
        let (first, second) = match &range {
            Type::List(item) if has_two => (Type::Int, Type::clone(item)),
            Type::List(item) => (Type::clone(item), Type::Dyn),
            Type::Map(key, value) => (Type::clone(key), Type::clone(value)),
            Type::Dyn | Type::Error | Type::Variable(_) => {
                self.substitutions.assign(&Type::Dyn, &range);
                (Type::Dyn, Type::Dyn)
            }
            _ => {
                let message = format!(
                    "expression of type '{range}' cannot be range of a comprehension (must be list, map, or dynamic)"
                );
                self.problem(comprehension.range, message);
                (Type::Error, Type::Error)
            }
        };
        let outer = self.locals.len();
        self.locals.push((comprehension.accumulator.clone(), accumulator.clone()));
        self.locals.push((comprehension.variable.clone(), first));
        if let Some(name) = &comprehension.second_variable {
            self.locals.push((name.clone(), second));
        }
        self.expect(comprehension.condition, &Type::Bool);
        self.expect(comprehension.step, &accumulator);
        self.locals.truncate(outer + 1);
        let result = self.expression(comprehension.result);
        self.locals.truncate(outer);
        self.substitutions.apply(&result, false)
    }

    fn expect(&mut self, id: ExprId, wanted: &Type) {
        let found = self.expression(id);
        if !self.substitutions.assign(wanted, &found) {
            self.mismatch(id, wanted, &found);
        }
    }
}

fn literal_type(literal: &Literal) -> Type {
    match literal {
        Literal::Null => Type::Null,
        Literal::Bool(_) => Type::Bool,
        Literal::Int(_) => Type::Int,
        Literal::Uint(_) => Type::Uint,
        Literal::Double(_) => Type::Double,
        Literal::String(_) => Type::String,
        Literal::Bytes(_) => Type::Bytes,
    }
}
