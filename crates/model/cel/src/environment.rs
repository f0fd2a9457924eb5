//! Environment of expressions: variables, functions, macros and language features.

use crate::ast::{Ast, operator};
use crate::check::{self, Checked};
use crate::declarations::{Declaration, Function, Overload};
use crate::library::{self, Library};
use crate::parse::{self, Limits, Macros, ParseOptions};
use crate::program::Program;
use crate::source::CompileError;
use crate::types::Type;
use pintle_meta::{EffectiveVersion, KubernetesVersion, Str, UngatedChange};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, LazyLock};

/// What expressions can use. Cheap to clone and to extend.
#[derive(Clone, Debug)]
pub struct Environment {
    pub(crate) functions: Arc<HashMap<Str, Function>>,
    pub(crate) variables: HashMap<Str, Type>,
    /// Types that are named by expressions, such as `int`.
    pub(crate) types: Arc<HashMap<Str, Type>>,
    /// Name that is put before others when they are looked up.
    pub(crate) container: Str,
    pub(crate) options: Options,
    /// Whether `Object` and `JSONPatch` are types.
    has_patch_types: bool,
    pub(crate) compatibility: Compatibility,
}

/// Language features.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    pub(crate) parse: ParseOptions,
    /// `1 < 1.5`
    pub(crate) mixed_comparisons: bool,
    /// Errors in types are only found when the expression is evaluated.
    pub(crate) unchecked: bool,
    /// Literals of durations, times and regular expressions are checked, and lists and maps have elements of one type.
    pub(crate) checks_literals: bool,
}

impl Environment {
    /// Environment of Kubernetes with all libraries and checks, without variables.
    ///
    /// Upstream: environment.MustBaseEnvSet
    pub fn kubernetes() -> Environment {
        static ENVIRONMENT: LazyLock<Environment> = LazyLock::new(Environment::new_kubernetes);
        ENVIRONMENT.clone()
    }

    fn new_kubernetes() -> Environment {
        let macros = Macros { optionals: true, two_variables: true, lists: true, bindings: false };
        let parse = ParseOptions {
            optional_syntax: true,
            escaped_identifiers: true,
            macros,
            limits: Limits::default(),
        };
        let options = Options { parse, mixed_comparisons: true, unchecked: false, checks_literals: true };
        let libraries: Vec<Library> = library::KUBERNETES.iter().map(|(_, library)| *library).collect();
        Environment::new(&libraries, options)
    }

    pub(crate) fn new(libraries: &[Library], options: Options) -> Environment {
        let mut functions: HashMap<Str, Function> = HashMap::new();
        for declaration in libraries.iter().flat_map(|library| library()) {
            add_overload(&mut functions, declaration);
        }

        let variable = || Type::variable("T");
        let types = [
            ("bool", Type::Bool),
            ("bytes", Type::Bytes),
            ("double", Type::Double),
            ("int", Type::Int),
            ("string", Type::String),
            ("uint", Type::Uint),
            ("google.protobuf.Duration", Type::Duration),
            ("google.protobuf.Timestamp", Type::Timestamp),
            ("list", Type::list(variable())),
            ("map", Type::map(variable(), Type::variable("U"))),
            ("null_type", Type::Null),
            ("type", Type::Type(None)),
            ("optional_type", Type::optional(variable())),
            ("net.IP", Type::Abstract("net.IP".into(), [].into())),
            ("net.CIDR", Type::Abstract("net.CIDR".into(), [].into())),
        ];
        let types = types.into_iter().map(|(name, ty)| (name.into(), ty)).collect();

        Environment {
            functions: Arc::new(functions),
            variables: HashMap::new(),
            types: Arc::new(types),
            container: Str::new(),
            options,
            has_patch_types: false,
            compatibility: Compatibility::default(),
        }
    }

    /// Limits what new expressions can use.
    #[must_use]
    pub fn with_compatibility(self, compatibility: Compatibility) -> Environment {
        Environment { compatibility, ..self }
    }

    /// Adds a variable.
    #[must_use]
    pub fn with_variable(mut self, name: &str, ty: Type) -> Environment {
        self.declare(name, ty);
        self
    }

    /// Adds a variable in place.
    pub fn declare(&mut self, name: &str, ty: Type) {
        self.variables.insert(name.into(), ty);
    }

    /// Adds the macro `cel.bind`.
    #[must_use]
    pub fn with_bindings(mut self) -> Environment {
        self.options.parse.macros.bindings = true;
        self
    }

    /// Has `includes` as selectors of devices have it if attributes may be lists.
    #[must_use]
    pub fn with_includes(mut self) -> Environment {
        let functions = Arc::make_mut(&mut self.functions);
        functions.remove("includes");
        add_overload(functions, library::lists::INCLUDES_OF_DEVICES);
        self
    }

    /// Adds the types and functions with which mutating admission policies describe their changes.
    #[must_use]
    pub fn with_patch_types(mut self) -> Environment {
        let functions = Arc::make_mut(&mut self.functions);
        for declaration in library::json_patch::declarations() {
            add_overload(functions, declaration);
        }
        Environment { has_patch_types: true, ..self }
    }

    /// Type that a name in an expression stands for.
    pub(crate) fn named_type(&self, name: &str) -> Option<Type> {
        match self.types.get(name) {
            Some(ty) => Some(ty.clone()),
            None if self.has_patch_types => library::json_patch::patch_type(name),
            None => None,
        }
    }

    /// Compiles an expression.
    ///
    /// # Errors
    /// All errors of the syntax, or else of the types.
    pub fn compile(&self, text: &str) -> Result<Program, CompileError> {
        Ok(Program::new(text, self.check(text)?, self.compatibility.version()))
    }

    pub(crate) fn check(&self, text: &str) -> Result<Checked, CompileError> {
        let restricted = self.compatibility.restrict(self, text);
        let environment = restricted.as_ref().unwrap_or(self);

        let ast: Ast = parse::parse(text, &environment.options.parse)?;
        check::check(text, ast, environment)
    }

    /// Names that a name can stand for, in the order of the lookup.
    pub(crate) fn candidates<'a>(&'a self, name: &'a str) -> impl Iterator<Item = Str> + 'a {
        let (name, container) = match name.strip_prefix('.') {
            Some(rooted) => (rooted, ""),
            None => (name, self.container.as_str()),
        };

        let innermost = if container.is_empty() { None } else { Some(container) };
        let prefixes =
            std::iter::successors(innermost, |prefix| prefix.rsplit_once('.').map(|(outer, _)| outer));
        prefixes.map(move |prefix| Str::from(format!("{prefix}.{name}"))).chain([Str::from(name)])
    }
}

fn add_overload(functions: &mut HashMap<Str, Function>, declaration: Declaration) {
    let (name, overload) = Overload::parse(declaration);
    let function = || Function { name: name.clone(), overloads: Vec::new() };
    functions.entry(name.clone()).or_insert_with(function).overloads.push(Arc::new(overload));
}

/// Whether an overload compares numbers of two types.
pub(crate) fn is_mixed_comparison(function: &str, overload: &Overload) -> bool {
    matches!(function, operator::LESS | operator::LESS_EQUALS | operator::GREATER | operator::GREATER_EQUALS)
        && overload.arguments.first() != overload.arguments.get(1)
}

/// Which libraries and syntax an expression can use. A stored one can use all. A new one can use only the libraries of
/// the oldest Kubernetes version that must be able to run it, and has to pass the checks that earlier releases lacked.
///
/// Upstream: environment.EnvSet
///
/// The default value is for configuration files: it has all libraries and all checks. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Compatibility {
    version: EffectiveVersion,
    limit: Option<Arc<Limit>>,
    are_all_stored: bool,
}

#[derive(Debug)]
struct Limit {
    /// IDs of the overloads that new expressions lack.
    missing_overloads: HashSet<&'static str>,
    /// Parts of the text by which an expression may use what it lacks. Most have none, and need no environment of
    /// their own.
    marks: HashSet<Str>,
    has_backticks: bool,
    /// Expressions that are stored already, without surrounding space.
    stored: HashSet<Str>,
}

impl Compatibility {
    /// Limits all expressions but the `stored` ones to what a server of this version accepts.
    pub fn new(version: EffectiveVersion, stored: Vec<&str>) -> Compatibility {
        let mut limit = Limit {
            missing_overloads: HashSet::new(),
            marks: HashSet::new(),
            has_backticks: UngatedChange::CelReadsBackticks
                .applies(version.emulation.max(version.min_compatibility)),
            stored: stored.into_iter().map(|text| Str::from(text.trim())).collect(),
        };

        let later =
            library::KUBERNETES.iter().filter(|(since, _)| *since > version.min_compatibility.minor());
        for (name, overload) in later.flat_map(|(_, library)| library()).map(Overload::parse) {
            limit.missing_overloads.insert(overload.id);
            // There can be space around the dot of a name such as `lists.range`.
            limit.marks.extend(name.rsplit('.').next().map(Str::from));
        }
        if UngatedChange::CelLacksDurationOfInt.applies(version.emulation) {
            limit.missing_overloads.insert("int64_to_duration");
            limit.marks.insert("duration".into());
        }
        if !limit.has_backticks {
            limit.marks.insert("`".into());
        }

        Compatibility { version, limit: Some(Arc::new(limit)), are_all_stored: false }
    }

    /// For the expressions of an object that is read from storage.
    pub fn stored() -> Compatibility {
        Compatibility { are_all_stored: true, ..Compatibility::default() }
    }

    /// Whether a stored object has this expression already.
    pub(crate) fn is_stored(&self, text: &str) -> bool {
        self.are_all_stored || self.limit.as_ref().is_some_and(|limit| limit.stored.contains(text.trim()))
    }

    /// Kubernetes version of the server. Estimates of costs depend on it.
    pub fn version(&self) -> KubernetesVersion {
        self.version.emulation
    }

    /// The part of `environment` that an expression can use; `None` if that makes no difference.
    pub(crate) fn restrict(&self, environment: &Environment, text: &str) -> Option<Environment> {
        let limit = self.limit.as_ref()?;
        let is_affected = limit.marks.iter().any(|mark| text.contains(mark.as_str()));
        if !is_affected || self.is_stored(text) {
            return None;
        }

        let mut restricted = environment.clone();
        restricted.options.parse.escaped_identifiers &= limit.has_backticks;
        Arc::make_mut(&mut restricted.functions).retain(|_, function| {
            function.overloads.retain(|overload| !limit.missing_overloads.contains(overload.id));
            !function.overloads.is_empty()
        });
        // The macro `sortBy` comes with the function that it expands to.
        restricted.options.parse.macros.lists &= restricted.functions.contains_key("@sortByAssociatedKeys");
        Some(restricted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compiles as Kubernetes 1.`minor` that is compatible with 1.`oldest`. The error is its text.
    fn compile(minor: u8, oldest: u8, text: &str) -> Result<(), String> {
        let emulation = KubernetesVersion::new(minor);
        let version = EffectiveVersion { emulation, min_compatibility: KubernetesVersion::new(oldest) };
        let compatibility = Compatibility::new(version, vec!["[3].sort()", "{'b': 1}.`b`.includes(1)"]);

        let environment = Environment::kubernetes().with_compatibility(compatibility);
        environment.compile(text).map(drop).map_err(|error| error.to_string())
    }

    #[test]
    fn new_expressions_lack_later_libraries() {
        for (since, text) in
            [(34, "[1].sort()"), (34, "[1].sortBy(a, a)"), (34, "lists . range(1)"), (37, "[1].includes(1)")]
        {
            let error = compile(since, since - 1, text).unwrap_err();
            assert!(error.contains("undeclared reference"), "{error}");
            assert_eq!(compile(since, since, text), Ok(()), "{text}");
        }
        for text in ["[3].sort()", "[1].sum()", "{'b': 1}.`b`.includes(1)"] {
            assert_eq!(compile(34, 33, text), Ok(()), "{text}");
        }
    }

    #[test]
    fn new_expressions_follow_the_cel_go_of_the_server() {
        assert!(compile(36, 36, "{'a': 1}.`a`").unwrap_err().contains("unsupported syntax"));
        assert_eq!(compile(37, 36, "{'a': 1}.`a`"), Ok(()));

        assert_eq!(compile(36, 36, "duration(1 + 1)"), Ok(()));
        assert!(compile(37, 36, "duration(1 + 1)").unwrap_err().contains("no matching overload"));
    }
}
