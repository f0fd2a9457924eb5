//! Declarations of functions: what the checker and the evaluator know of them.

use crate::eval::Run;
use crate::types::Type;
use pintle_meta::Str;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// Function with all of its overloads.
#[derive(Clone, Debug)]
pub(crate) struct Function {
    pub(crate) name: Str,
    pub(crate) overloads: Vec<Arc<Overload>>,
}

/// Signature and code of a function for some types of arguments.
pub(crate) struct Overload {
    /// Name that is unique among all overloads. Costs depend on it.
    pub(crate) id: &'static str,
    /// Whether it is called as `a.f()`. The first argument is then `a`.
    pub(crate) is_member: bool,
    pub(crate) arguments: Vec<Type>,
    pub(crate) result: Type,
    /// Names of the type variables in the signature.
    pub(crate) variables: Vec<Str>,
    pub(crate) run: Run,
}

/// Overload before its signature is parsed: `id`, `string.charAt(int): string`, code.
pub(crate) type Declaration = (&'static str, &'static str, Run);

impl Overload {
    /// Parses a signature such as `list(T).indexOf(T): int`. Returns the name of the function, too.
    ///
    /// # Panics
    /// If the signature is malformed. All signatures are in the code of the libraries.
    pub(crate) fn parse((id, signature, run): Declaration) -> (Str, Overload) {
        let mut parser = Signature(signature);
        let start = signature.split('(').next().unwrap_or_default();

        // Names of functions can contain dots, but then the part before the dot is not a type.
        let receiver = parser.receiver();
        let name = parser.0.split('(').next().unwrap_or(start);
        parser.0 = &parser.0[name.len() + 1..];

        let mut arguments: Vec<Type> = receiver.into_iter().collect();
        let is_member = !arguments.is_empty();
        while !parser.skip(')') {
            arguments.push(parser.ty());
            parser.skip(',');
        }

        assert!(parser.skip(':'), "signature without a result: {signature}");
        let result = parser.ty();

        let mut variables = BTreeSet::new();
        for ty in arguments.iter().chain([&result]) {
            collect_variables(ty, &mut variables);
        }
        let variables = variables.into_iter().collect();

        (name.into(), Overload { id, is_member, arguments, result, variables, run })
    }
}

impl fmt::Debug for Overload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Overload").field(&self.id).finish()
    }
}

fn collect_variables(ty: &Type, found: &mut BTreeSet<Str>) {
    match ty {
        Type::Variable(name) => {
            found.insert(name.clone());
        }
        Type::List(item) => collect_variables(item, found),
        Type::Map(key, value) => {
            collect_variables(key, found);
            collect_variables(value, found);
        }
        Type::Type(Some(inner)) => collect_variables(inner, found),
        Type::Abstract(_, parameters) => parameters.iter().for_each(|ty| collect_variables(ty, found)),
        _ => {}
    }
}

/// Rest of a signature.
struct Signature<'a>(&'a str);

impl Signature<'_> {
    fn skip(&mut self, c: char) -> bool {
        let rest = self.0.trim_start();
        let found = rest.strip_prefix(c);
        self.0 = found.unwrap_or(rest);
        found.is_some()
    }

    /// Type before the dot of a member function.
    fn receiver(&mut self) -> Option<Type> {
        let mut attempt = Signature(self.0);
        let ty = attempt.try_ty()?;
        if !attempt.skip('.') {
            return None;
        }

        self.0 = attempt.0;
        Some(ty)
    }

    fn ty(&mut self) -> Type {
        let rest = self.0;
        self.try_ty().unwrap_or_else(|| panic!("unknown type in a signature: {rest}"))
    }

    fn try_ty(&mut self) -> Option<Type> {
        let rest = self.0.trim_start();
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len());
        let (word, rest) = rest.split_at(end);
        self.0 = rest;

        let parameters = |signature: &mut Self, count: usize| {
            if !signature.skip('(') {
                return None;
            }

            let mut types = Vec::with_capacity(count);
            while !signature.skip(')') {
                types.push(signature.try_ty()?);
                signature.skip(',');
            }
            (types.len() == count).then_some(types)
        };

        Some(match word {
            "dyn" => Type::Dyn,
            "null" => Type::Null,
            "bool" => Type::Bool,
            "int" => Type::Int,
            "uint" => Type::Uint,
            "double" => Type::Double,
            "string" => Type::String,
            "bytes" => Type::Bytes,
            "duration" => Type::Duration,
            "timestamp" => Type::Timestamp,
            "list" => Type::list(parameters(self, 1)?.remove(0)),
            "optional" => Type::optional(parameters(self, 1)?.remove(0)),
            "type" => Type::Type(Some(Arc::new(parameters(self, 1)?.remove(0)))),
            "map" => {
                let mut types = parameters(self, 2)?;
                let value = types.remove(1);
                Type::map(types.remove(0), value)
            }
            "IP" | "CIDR" => Type::Abstract(format!("net.{word}").into(), [].into()),
            "URL" | "Quantity" | "Semver" | "NamedFormat" => Type::opaque(&format!("kubernetes.{word}")),
            "Authorizer" | "PathCheck" | "GroupCheck" | "ResourceCheck" | "Decision" => {
                Type::opaque(&format!("kubernetes.authorization.{word}"))
            }
            _ if word.len() == 1 => Type::variable(word),
            _ => return None,
        })
    }
}
