//! Columns of tables, from the literals `[]metav1.TableColumnDefinition{...}`. Unlike a running server, the source also
//! has those of versions that are off.

use super::registry::Store;
use crate::failure::Failure;
use crate::go::tokens::{self, bracketed, elements, member, split};
use crate::go::{Checkout, Declaration, Source, Token, Type};
use std::collections::HashMap;
use std::rc::Rc;

/// Package whose function `AddHandlers` has the columns of most kinds.
const PRINTERS: &str = "k8s.io/kubernetes/pkg/printers/internalversion";

#[derive(Clone)]
pub(super) struct Column {
    pub(super) name: String,
    /// `TYPE|FORMAT|PRIORITY`
    pub(super) properties: String,
    pub(super) source: Rc<Source>,
    pub(super) line: u32,
}

/// Columns of `AddHandlers`, by kind.
pub(super) struct Printers(HashMap<String, Vec<Column>>);

impl Printers {
    pub(super) fn read(checkout: &Checkout) -> Result<Printers, Failure> {
        let package = checkout.package(PRINTERS)?;
        let function = package.require("AddHandlers")?;
        let body = tokens::position(&function.tokens, |token| token.is("{"));
        let body = tokens::inside(&function.tokens, body.ok_or_else(|| function.error("has no body"))?);

        let mut variables: HashMap<&str, Vec<Column>> = HashMap::new();
        let mut kinds = HashMap::new();
        for statement in split(body, ";") {
            let unknown =
                || function.source.error(statement[0].line, "expected columns, or a call of TableHandler");
            let handler =
                bracketed(statement, "TableHandler", "(").pop().map(|arguments| split(arguments, ","));

            match (handler.as_deref(), statement) {
                (Some([[variable], [printer]]), _) => {
                    let columns = variables.get(variable.text.as_str()).ok_or_else(unknown)?;
                    kinds.insert(printed_kind(&*package.require(&printer.text)?)?, columns.clone());
                }
                (None, [variable, operator, value @ ..])
                    if operator.is(":=") || is_append(operator, value) =>
                {
                    let columns = columns_in(checkout, &function.source, value)?;
                    if columns.is_empty() {
                        return Err(unknown());
                    }
                    variables.entry(&variable.text).or_default().extend(columns);
                }
                _ => return Err(unknown()),
            }
        }
        Ok(Printers(kinds))
    }

    /// Columns of a kind; none if it has the default ones.
    pub(super) fn of(
        &self,
        checkout: &Checkout,
        kind: &str,
        store: Option<&Store>,
    ) -> Result<Vec<Column>, Failure> {
        let shared = self.0.get(kind).cloned();
        let Some(store) = store else { return Ok(shared.unwrap_or_default()) };

        // The convertor is in the package of the store, or in one below it.
        let convertor = store.member("TableConvertor").unwrap_or_default();
        let import = convertor.first().and_then(|name| store.function.source.imports.get(name.text.as_str()));
        let below = import.filter(|path| path.starts_with(&store.package.path));

        for path in [&store.package.path].into_iter().chain(below) {
            let package = checkout.package(path)?;
            for function in &package.declarations {
                let own = columns_in(checkout, &function.source, &function.tokens)?;
                if !own.is_empty() {
                    return Ok(own);
                }
            }
        }

        if tokens::contains(convertor, "NewDefaultTableConvertor") {
            return Ok(Vec::new());
        }
        match shared {
            Some(columns) if tokens::contains(convertor, "AddHandlers") => Ok(columns),
            _ => {
                Err(store.function.error(format!("the columns of the TableConvertor of {kind} are unknown")))
            }
        }
    }
}

fn is_append(operator: &Token, value: &[Token]) -> bool {
    operator.is("=") && value.first().is_some_and(|function| function.is("append"))
}

/// Kind in `func printKIND(object *GROUP.KIND, ...)`.
fn printed_kind(printer: &Declaration) -> Result<String, Failure> {
    let parameters = bracketed(&printer.tokens, &printer.name, "(");
    let first = parameters.first().and_then(|parameters| split(parameters, ",").first().copied());
    match first.map(|parameter| Type::parse(&parameter[1..])).as_ref().map(Type::without_pointer) {
        Some(Type::Named { name, .. }) => Ok(name.to_string()),
        _ => Err(printer.error("expected an object as the first parameter")),
    }
}

fn columns_in(checkout: &Checkout, source: &Rc<Source>, code: &[Token]) -> Result<Vec<Column>, Failure> {
    let literals = bracketed(code, "TableColumnDefinition", "{");
    let columns = literals.into_iter().flat_map(|literal| split(literal, ","));
    columns.map(|literal| column(checkout, source, literal)).collect()
}

fn column(checkout: &Checkout, source: &Rc<Source>, literal: &[Token]) -> Result<Column, Failure> {
    let line = literal[0].line;
    let members = elements(literal).filter(|members| member(members, "Name").is_some());
    let members = members.ok_or_else(|| source.error(line, "expected a column `{Name: ..., Type: ...}`"))?;
    let string =
        |key| member(&members, key).map_or(Ok(String::new()), |value| checkout.string(source, value));

    let priority = member(&members, "Priority").map_or(Ok(0), |value| tokens::text(value).parse::<u32>());
    let priority = priority.map_err(|_| source.error(line, "the priority is no number"))?;
    let properties = format!("{}|{}|{priority}", string("Type")?, string("Format")?);
    Ok(Column { name: string("Name")?, properties, source: Rc::clone(source), line })
}
