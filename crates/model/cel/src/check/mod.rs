//! Type checker: determines the type of each expression, and the functions and variables behind its names.

mod constants;
mod literals;
mod unify;

pub(crate) use literals::Patterns;

use crate::ast::{Ast, Call, Comprehension, Element, Entry, ExprId, ExprKind, Field, Literal, operator};
use crate::declarations::{Function, Overload};
use crate::environment::{Environment, is_mixed_comparison};
use crate::messages::Message;
use crate::source::{CompileError, Issue};
use crate::types::{Fields, ObjectType, Type};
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
    /// Whether a stored object has the expression already.
    pub(crate) is_stored: bool,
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

    /// Overloads that a call can resolve to.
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
        issues: Vec::new(),
        ast: &ast,
    };
    let root = ast.root;
    checker.check_expr(root);

    let Checker { types, references, substitutions, issues, .. } = checker;
    let types =
        types.into_iter().map(|ty| ty.map_or(Type::Dyn, |ty| substitutions.substitute(&ty, true))).collect();
    if substitutions.is_exhausted() {
        let message = TOO_LARGE.to_owned();
        return Err(CompileError::new(text, vec![Issue { position: None, message }]));
    }

    let options = environment.options;
    if !issues.is_empty() && !options.unchecked {
        return Err(CompileError::new(text, issues));
    }

    let patterns = Patterns::new(&ast);
    let is_stored = environment.compatibility.is_stored(text);
    let mut checked =
        Checked { ast, types, references, patterns, constants: Constants::default(), is_stored };
    checked.constants = Constants::new(&checked);

    let checks_literals = options.checks_literals && !options.unchecked;
    let issues = if checks_literals { literals::check(&checked) } else { Vec::new() };
    if issues.is_empty() { Ok(checked) } else { Err(CompileError::new(text, issues)) }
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
    issues: Vec<Issue>,
}

impl<'a> Checker<'a> {
    /// Type of an expression. Macros use some expressions twice, which have the same type then.
    fn check_expr(&mut self, id: ExprId) -> Type {
        if let Some(known) = &self.types[id.index()] {
            return known.clone();
        }
        if self.substitutions.is_exhausted() {
            return Type::Error;
        }

        let ast = self.ast;
        let mut ty = match ast.kind(id) {
            ExprKind::Missing => Type::Error,
            ExprKind::Literal(literal) => literal_type(literal),
            ExprKind::Ident(name) => self.check_ident(id, name),
            ExprKind::Select { operand, field, test } => self.check_select(id, *operand, field, *test),
            ExprKind::Call(call) if call.function == operator::OPTIONAL_SELECT => {
                self.check_opt_select(id, call)
            }
            ExprKind::Call(call) => self.check_call(id, call),
            ExprKind::List(elements) => self.check_create_list(elements),
            ExprKind::Map(entries) => self.check_create_map(entries),
            ExprKind::Object { type_name, fields } => self.check_create_struct(id, type_name, fields),
            ExprKind::Comprehension(comprehension) => self.check_comprehension(comprehension),
        };
        if !self.substitutions.is_small(&ty) {
            self.report(id, TOO_LARGE.to_owned());
            ty = Type::Error;
        }

        self.types[id.index()] = Some(ty.clone());
        ty
    }

    fn report(&mut self, id: ExprId, message: String) {
        self.issues.push(Issue { position: Some(self.ast.position(id)), message });
    }

    fn undeclared_reference(&mut self, id: ExprId, name: &str) -> Type {
        let container = &self.environment.container;
        self.report(id, format!("undeclared reference to '{name}' (in container '{container}')"));
        Type::Error
    }

    fn type_mismatch(&mut self, id: ExprId, expected: &Type, found: &Type) {
        self.report(id, format!("expected type '{expected}' but found '{found}'"));
    }

    fn new_type_var(&mut self) -> Type {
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

    fn check_ident(&mut self, id: ExprId, name: &str) -> Type {
        match self.lookup(name) {
            Some((reference, ty)) => {
                self.references[id.index()] = Some(reference);
                ty
            }
            None => self.undeclared_reference(id, name),
        }
    }

    fn check_select(&mut self, id: ExprId, operand: ExprId, field: &str, test: bool) -> Type {
        // `a.b` can be the name of a variable, unless `a` is a variable of a loop.
        if !test
            && let Some(name) = self.ast.qualified_name(id)
            && !self.locals.iter().any(|(local, _)| name.split('.').next() == Some(local.as_str()))
            && let Some((reference, ty)) = self.lookup(&name)
        {
            self.references[id.index()] = Some(reference);
            return ty;
        }

        let ty = self.check_select_field(id, operand, field, false);
        if test { Type::Bool } else { self.substitutions.substitute(&ty, false) }
    }

    fn check_opt_select(&mut self, id: ExprId, call: &Call) -> Type {
        let [operand, field] = call.arguments[..] else { return Type::Error };
        let ExprKind::Literal(Literal::String(name)) = self.ast.kind(field) else { return Type::Error };
        if let Some(Function { name, overloads }) = self.lookup_function(operator::OPTIONAL_SELECT).cloned() {
            self.references[id.index()] = Some(Reference::Function { name, overloads, is_qualified: false });
        }

        let ty = self.check_select_field(id, operand, name, true);
        self.substitutions.substitute(&ty, false)
    }

    fn check_select_field(&mut self, id: ExprId, operand: ExprId, field: &str, optional: bool) -> Type {
        let operand = self.check_expr(operand);
        let operand = self.substitutions.substitute(&operand, false);
        let target = operand.as_optional().unwrap_or(&operand);

        let ty = match target {
            Type::Map(_, value) => Type::clone(value),
            Type::Object(object) => self.lookup_field_type(id, object, field).unwrap_or(Type::Error),
            Type::Variable(_) => {
                // Binds the variable to `dyn`, so that it cannot get a more specific type later.
                self.substitutions.is_assignable(&Type::Dyn, target);
                Type::Dyn
            }
            _ => {
                if !target.is_dyn_or_error() {
                    self.report(id, format!("type '{target}' does not support field selection"));
                }
                Type::Dyn
            }
        };

        if optional || operand.as_optional().is_some() { Type::optional(ty) } else { ty }
    }

    fn lookup_field_type(&mut self, id: ExprId, object: &ObjectType, field: &str) -> Option<Type> {
        let ty = object.fields.field(field);
        if ty.is_none() {
            self.report(id, format!("undefined field '{field}'"));
        }
        ty
    }

    fn lookup_function(&self, name: &str) -> Option<&'a Function> {
        let environment = self.environment;
        environment.candidates(name).find_map(|name| environment.functions.get(&name))
    }

    fn check_call(&mut self, id: ExprId, call: &Call) -> Type {
        let mut arguments: Vec<Type> = call.arguments.iter().map(|id| self.check_expr(*id)).collect();
        let Some(target) = call.target else {
            let Some(function) = self.lookup_function(&call.function) else {
                return self.undeclared_reference(id, &call.function);
            };
            return self.resolve_overload(id, function, &call.arguments, arguments, false, false);
        };

        // `a.b(c)` calls the function `a.b`, or `b` with `a` as its first argument.
        if let Some(prefix) = self.ast.qualified_name(target)
            && let Some(function) = self.lookup_function(&format!("{prefix}.{}", call.function))
        {
            return self.resolve_overload(id, function, &call.arguments, arguments, false, true);
        }

        let receiver = self.check_expr(target);
        let Some(function) = self.lookup_function(&call.function) else {
            return self.undeclared_reference(id, &call.function);
        };
        arguments.insert(0, receiver);
        self.resolve_overload(id, function, &call.arguments, arguments, true, false)
    }

    /// Finds the overloads for arguments of these types.
    fn resolve_overload(
        &mut self,
        id: ExprId,
        function: &Function,
        argument_ids: &[ExprId],
        arguments: Vec<Type>,
        is_member: bool,
        is_qualified: bool,
    ) -> Type {
        let reference =
            |overloads| Reference::Function { name: function.name.clone(), overloads, is_qualified };
        if matches!(function.name.as_str(), operator::AND | operator::OR) {
            let mut result = Type::Bool;
            for (id, ty) in argument_ids.iter().zip(&arguments) {
                if !self.substitutions.is_assignable(ty, &Type::Bool) {
                    self.type_mismatch(*id, &Type::Bool, ty);
                    result = Type::Error;
                }
            }
            self.references[id.index()] = Some(reference(function.overloads.clone()));
            return result;
        }

        let mut result: Option<Type> = None;
        let mut matching = Vec::new();
        let allows_mixed_comparisons = self.environment.options.mixed_comparisons;
        for overload in function.overloads.iter().filter(|overload| overload.is_member == is_member) {
            if !allows_mixed_comparisons && is_mixed_comparison(&function.name, overload) {
                continue;
            }

            // New type variables keep one call of a generic function from constraining another.
            let mut fresh = Substitutions::new(overload.arguments.len());
            for variable in &overload.variables {
                fresh.set(variable, self.new_type_var());
            }
            let candidate_arg_types: Vec<Type> =
                overload.arguments.iter().map(|ty| fresh.substitute(ty, false)).collect();
            if !self.substitutions.is_assignable_list(&arguments, &candidate_arg_types) {
                continue;
            }

            let ty = self.substitutions.substitute(&fresh.substitute(&overload.result, false), false);
            result = Some(match result {
                Some(Type::Dyn) => Type::Dyn,
                Some(other) if other != ty => Type::Dyn,
                _ => ty,
            });
            matching.push(Arc::clone(overload));
        }

        if let Some(result) = result {
            self.references[id.index()] = Some(reference(matching));
            return result;
        }

        if self.environment.options.unchecked {
            // The overload is chosen at runtime, by the values of the arguments.
            let has_call_style = |overload: &&Arc<Overload>| overload.is_member == is_member;
            let overloads = function.overloads.iter().filter(has_call_style).cloned().collect();
            self.references[id.index()] = Some(reference(overloads));
            return Type::Dyn;
        }

        let mut types: Vec<String> =
            arguments.iter().map(|ty| self.substitutions.substitute(ty, true).to_string()).collect();
        let receiver = if is_member { format!("{}.", types.remove(0)) } else { String::new() };
        let signature = format!("{receiver}({})", types.join(", "));
        self.report(
            id,
            format!("found no matching overload for '{}' applied to '{signature}'", function.name),
        );
        Type::Error
    }

    fn check_create_list(&mut self, elements: &[Element]) -> Type {
        let mut element_type = None;
        for element in elements {
            let ty = self.check_expr(element.value);
            let ty = if element.optional { self.optional_value(element.value, ty) } else { ty };
            element_type = Some(self.join_types(element_type, ty));
        }

        let item = element_type.unwrap_or_else(|| self.new_type_var());
        Type::list(item)
    }

    fn check_create_map(&mut self, entries: &[Entry]) -> Type {
        let mut key_type = None;
        let mut value_type = None;
        for entry in entries {
            let key = self.check_expr(entry.key);
            key_type = Some(self.join_types(key_type, key));
            let value = self.check_expr(entry.value);
            let value = if entry.optional { self.optional_value(entry.value, value) } else { value };
            value_type = Some(self.join_types(value_type, value));
        }

        let key = key_type.unwrap_or_else(|| self.new_type_var());
        let value = value_type.unwrap_or_else(|| self.new_type_var());
        Type::map(key, value)
    }

    /// Type of the value in an optional element.
    fn optional_value(&mut self, id: ExprId, ty: Type) -> Type {
        if let Some(value) = ty.as_optional() {
            return value.clone();
        }
        if !ty.is_dyn() {
            self.type_mismatch(id, &Type::optional(ty.clone()), &ty);
        }
        ty
    }

    /// Common type of the elements so far and the next one.
    fn join_types(&mut self, previous: Option<Type>, current: Type) -> Type {
        let Some(previous) = previous else { return current };
        if self.substitutions.is_assignable(&previous, &current) {
            return most_general(&previous, &current).clone();
        }
        Type::Dyn
    }

    fn check_create_struct(&mut self, id: ExprId, type_name: &str, fields: &[Field]) -> Type {
        if let Some(message) = Message::named(type_name) {
            self.check_fields(&message, fields);
            return message.ty();
        }

        let ty = match self.lookup(type_name) {
            None => return self.undeclared_reference(id, type_name),
            Some((Reference::Type(ty), _)) => ty,
            Some((_, ty)) => {
                self.report(id, format!("'{ty}' is not a type"));
                return Type::Error;
            }
        };
        let Type::Object(object) = &ty else {
            self.report(id, format!("'{}' is not a message type", ty.name()));
            return Type::Error;
        };

        self.references[id.index()] = Some(Reference::Type(ty.clone()));
        self.check_fields(&*object.fields, fields);
        ty
    }

    fn check_fields(&mut self, declared: &dyn Fields, fields: &[Field]) {
        for field in fields {
            let value = self.check_expr(field.value);
            let value = if field.optional { self.optional_value(field.value, value) } else { value };
            let Some(field_type) = declared.field(&field.name) else {
                let message = format!("undefined field '{}'", field.name);
                self.issues.push(Issue { position: Some(field.position), message });
                continue;
            };

            if !self.substitutions.is_assignable(&field_type, &value) {
                let message = format!(
                    "expected type of field '{}' is '{field_type}' but provided type is '{value}'",
                    field.name
                );
                self.issues.push(Issue { position: Some(field.position), message });
            }
        }
    }

    fn check_comprehension(&mut self, comprehension: &Comprehension) -> Type {
        let range = self.check_expr(comprehension.range);
        let accumulator = self.check_expr(comprehension.initial);
        let range = self.substitutions.substitute(&range, false);

        let has_second_variable = comprehension.second_variable.is_some();
        let (first, second) = match &range {
            Type::List(item) if has_second_variable => (Type::Int, Type::clone(item)),
            Type::List(item) => (Type::clone(item), Type::Dyn),
            Type::Map(key, value) => (Type::clone(key), Type::clone(value)),
            Type::Dyn | Type::Error | Type::Variable(_) => {
                // Binds a type variable to `dyn`, so that it cannot get a more specific type later.
                self.substitutions.is_assignable(&Type::Dyn, &range);
                (Type::Dyn, Type::Dyn)
            }
            _ => {
                let message = format!(
                    "expression of type '{range}' cannot be range of a comprehension (must be list, map, or dynamic)"
                );
                self.report(comprehension.range, message);
                (Type::Error, Type::Error)
            }
        };

        let outer = self.locals.len();
        self.locals.push((comprehension.accumulator.clone(), accumulator.clone()));
        self.locals.push((comprehension.variable.clone(), first));
        if let Some(name) = &comprehension.second_variable {
            self.locals.push((name.clone(), second));
        }
        self.assert_type(comprehension.condition, &Type::Bool);
        self.assert_type(comprehension.step, &accumulator);

        // The result sees the accumulator, but not the iteration variables.
        self.locals.truncate(outer + 1);
        let result = self.check_expr(comprehension.result);
        self.locals.truncate(outer);
        self.substitutions.substitute(&result, false)
    }

    fn assert_type(&mut self, id: ExprId, expected: &Type) {
        let found = self.check_expr(id);
        if !self.substitutions.is_assignable(expected, &found) {
            self.type_mismatch(id, expected, &found);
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
