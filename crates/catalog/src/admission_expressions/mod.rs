//! Compiler of the CEL expressions in admission policies and webhook configurations. Validation uses it to reject
//! expressions, and admission to run them.
//!
//! Upstream: k8s.io/apiserver/pkg/admission/plugin/cel

mod types;

pub use types::type_of_kind;

use parking_lot::Mutex;
use pintle_cel::{Compatibility, Environment, Fields, ObjectType, Program, Type};
use pintle_meta::Str;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, OnceLock};

/// Prefix of the names under which programs read the variables of their policy.
pub const VARIABLE_PREFIX: &str = "variables.";

/// Purpose of an expression, which decides what it can use and must return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Match condition or validation.
    Condition,
    /// `messageExpression`
    Message,
    /// `valueExpression` of an audit annotation.
    AuditValue,
    /// Mutation of the type ApplyConfiguration.
    ApplyConfiguration,
    /// Mutation of the type JSONPatch.
    JsonPatch,
}

/// Compiler for the expressions of one policy or webhook.
#[derive(Debug)]
pub struct Compiler {
    /// Environment without `authorizer`.
    basic: Environment,
    authorizing: Environment,
    /// Environment of mutations, when the first one is compiled.
    patching: OnceLock<Environment>,
    variables: Arc<VariableTypes>,
}

/// Types of the variables that are declared so far.
#[derive(Debug, Default)]
struct VariableTypes(Mutex<HashMap<Str, Type>>);

impl Fields for VariableTypes {
    fn field(&self, name: &str) -> Option<Type> {
        self.0.lock().get(name).cloned()
    }
}

impl Compiler {
    /// Compiler for objects of any type, with the variable `params` if `has_params`.
    pub fn new(has_params: bool) -> Compiler {
        Compiler::typed(Type::Dyn, has_params.then_some(Type::Dyn))
    }

    /// Compiler that knows the types of objects and parameters.
    pub fn typed(object: Type, params: Option<Type>) -> Compiler {
        static COMMON: LazyLock<Environment> = LazyLock::new(|| {
            Environment::kubernetes()
                .with_variable("request", types::request_type())
                .with_variable("namespaceObject", types::namespace_type())
        });

        let mut basic =
            COMMON.clone().with_variable("object", object.clone()).with_variable("oldObject", object);
        if let Some(params) = params {
            basic = basic.with_variable("params", params);
        }

        let authorizing = basic
            .clone()
            .with_variable("authorizer", Type::opaque("kubernetes.authorization.Authorizer"))
            .with_variable(
                "authorizer.requestResource",
                Type::opaque("kubernetes.authorization.ResourceCheck"),
            );

        Compiler { basic, authorizing, patching: OnceLock::new(), variables: Arc::default() }
    }

    /// Limits what new expressions can use. Without it, all are taken to be stored.
    #[must_use]
    pub fn with_compatibility(self, compatibility: &Compatibility) -> Compiler {
        Compiler {
            basic: self.basic.with_compatibility(compatibility.clone()),
            authorizing: self.authorizing.with_compatibility(compatibility.clone()),
            patching: OnceLock::new(),
            variables: self.variables,
        }
    }

    /// Declares `variables`, which [`Compiler::add_variable`] fills.
    #[must_use]
    pub fn with_variables(mut self) -> Compiler {
        let fields = Arc::clone(&self.variables);
        self.declare("variables", &Type::Object(ObjectType { name: "kubernetes.variables".into(), fields }));
        self
    }

    /// Compiles a variable of a policy, and declares it for all later expressions, also if it is invalid.
    ///
    /// # Errors
    /// kube-apiserver's text.
    pub fn add_variable(&mut self, name: &str, text: &str) -> Result<Program, String> {
        let compiled = compile_in(&self.authorizing, text).and_then(check_constants);
        let ty = compiled.as_ref().map_or(Type::Dyn, |program| variable_type(program.ty()));

        // A name of its own lets programs ask for one variable, so that only those are computed that they use.
        self.declare(&format!("{VARIABLE_PREFIX}{name}"), &ty);
        self.variables.0.lock().insert(name.into(), ty);
        compiled
    }

    /// Compiles an expression.
    ///
    /// Upstream: cel.compiler.CompileCELExpression
    ///
    /// # Errors
    /// kube-apiserver's text.
    pub fn compile(&self, text: &str, purpose: Purpose) -> Result<Program, String> {
        let program = match purpose {
            Purpose::Message => compile_in(&self.basic, text),
            Purpose::Condition | Purpose::AuditValue => compile_in(&self.authorizing, text),
            Purpose::ApplyConfiguration | Purpose::JsonPatch => {
                compile_in(self.patching.get_or_init(|| self.authorizing.clone().with_patch_types()), text)
            }
        }?;

        let output_type = program.ty();
        let (is_expected, expected) = match purpose {
            Purpose::Condition => (*output_type == Type::Bool, "bool"),
            Purpose::Message => (*output_type == Type::String, "string"),
            Purpose::AuditValue => {
                (matches!(output_type, Type::String | Type::Null), "one of [string null_type]")
            }
            Purpose::ApplyConfiguration => (*output_type == Type::opaque("Object"), "Object"),
            Purpose::JsonPatch => (*output_type == Type::list(Type::opaque("JSONPatch")), "list(JSONPatch)"),
        };
        if !is_expected {
            return Err(format!("must evaluate to {expected} but got {}", type_name(output_type)));
        }

        check_constants(program)
    }

    /// Errors of the type checker for an expression with any result.
    pub fn type_errors(&self, text: &str) -> Option<String> {
        self.authorizing.compile(text).err().map(|error| error.to_string())
    }

    fn declare(&mut self, name: &str, ty: &Type) {
        self.basic.declare(name, ty.clone());
        self.authorizing.declare(name, ty.clone());

        // It is a copy of `authorizing`, so it has to be built again with the new variable.
        self.patching.take();
    }
}

fn compile_in(environment: &Environment, text: &str) -> Result<Program, String> {
    environment.compile(text).map_err(|error| format!("compilation failed: {error}"))
}

fn check_constants(program: Program) -> Result<Program, String> {
    match program.constant_error() {
        Some(error) => Err(error),
        None => Ok(program),
    }
}

/// Name of a type as cel-go prints it outside of its checker.
fn type_name(ty: &Type) -> String {
    match ty {
        Type::Null => "null_type".to_owned(),
        Type::Duration => "google.protobuf.Duration".to_owned(),
        Type::Timestamp => "google.protobuf.Timestamp".to_owned(),
        Type::List(item) => format!("list({})", type_name(item)),
        Type::Map(key, value) => format!("map({}, {})", type_name(key), type_name(value)),
        other => other.to_string(),
    }
}

/// Type of a variable with a value of type `ty`: objects and the types of libraries become dynamic.
///
/// Upstream: cel.convertCelTypeToDeclType
fn variable_type(ty: &Type) -> Type {
    match ty {
        Type::List(item) => Type::list(variable_type(item)),
        Type::Map(key, value) => Type::map(variable_type(key), variable_type(value)),
        Type::Object(_)
        | Type::Abstract(..)
        | Type::Type(_)
        | Type::Variable(_)
        | Type::Nullable(_)
        | Type::Error => Type::Dyn,
        scalar => scalar.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_declared_in_order() {
        let mut compiler = Compiler::new(false).with_variables();
        assert!(compiler.add_variable("a", "variables.b").unwrap_err().contains("undefined field 'b'"));

        compiler.add_variable("b", "1").unwrap();
        assert!(compiler.compile("variables.b > 0 && has(variables.a)", Purpose::Condition).is_ok());

        let error = compiler.compile("variables.b", Purpose::Condition).unwrap_err();
        assert_eq!(error, "must evaluate to bool but got int");
    }

    #[test]
    fn purposes_have_their_own_variables_and_types() {
        let compiler = Compiler::new(false);
        let patch = "[JSONPatch{op: 'remove', path: '/' + jsonpatch.escapeKey('a/b')}]";

        for (text, purpose, is_valid) in [
            ("authorizer.requestResource.check('get').allowed()", Purpose::Condition, true),
            ("authorizer.requestResource.check('get').reason()", Purpose::Message, false),
            ("params.a == 1", Purpose::Condition, false),
            ("null", Purpose::AuditValue, true),
            ("Object{spec: Object.spec{a: 1}}", Purpose::ApplyConfiguration, true),
            ("Object.spec{a: 1}", Purpose::ApplyConfiguration, false),
            ("Object{} == Object{}", Purpose::Condition, false),
            (patch, Purpose::JsonPatch, true),
        ] {
            assert_eq!(compiler.compile(text, purpose).is_ok(), is_valid, "{text}");
        }
    }
}
