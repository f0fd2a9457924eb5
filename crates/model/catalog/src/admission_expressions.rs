//! Compiler of the CEL expressions in admission policies and webhook configurations, and the types of their variables.
//! Validation uses it to reject expressions, and admission to run them.
//!
//! Upstream: k8s.io/apiserver/pkg/admission/plugin/cel

use parking_lot::Mutex;
use pintle_cel::{Compatibility, Environment, Fields, ObjectType, Program, Type, escape};
use pintle_meta::Str;
use pintle_schema::Struct;
use pintle_schema::types::{Special, Type as SchemaType};
use pintle_schema::validation_rules::declared_type;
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
    /// Compiler of stored expressions for objects of any type, with the variable `params` if `has_params`.
    pub fn new(has_params: bool) -> Compiler {
        Compiler::typed(Type::Dyn, has_params.then_some(Type::Dyn))
            .with_compatibility(&Compatibility::stored())
    }

    /// Compiler that knows the types of objects and parameters.
    pub fn typed(object: Type, params: Option<Type>) -> Compiler {
        static COMMON: LazyLock<Environment> = LazyLock::new(|| {
            Environment::kubernetes()
                .with_variable("request", request_type())
                .with_variable("namespaceObject", namespace_type())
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

    /// Sets which expressions are new, and what those can use.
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
            Purpose::Condition => (output_type.is_same(&Type::Bool), "bool"),
            Purpose::Message => (output_type.is_same(&Type::String), "string"),
            Purpose::AuditValue => (
                output_type.is_same(&Type::String) || *output_type == Type::Null,
                "one of [string null_type]",
            ),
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

/// Fields by name.
struct Listed(Vec<(&'static str, Type)>);

impl Fields for Listed {
    fn field(&self, name: &str) -> Option<Type> {
        self.0.iter().find(|(known, _)| *known == name).map(|(_, ty)| ty.clone())
    }
}

/// Object type with fields of the type string, and others.
fn object(name: &str, string_fields: &[&'static str], mut fields: Vec<(&'static str, Type)>) -> Type {
    fields.extend(string_fields.iter().map(|name| (*name, Type::String)));
    Type::Object(ObjectType { name: format!("kubernetes.{name}").into(), fields: Arc::new(Listed(fields)) })
}

/// Type of `request`. Upstream: cel.BuildRequestType
fn request_type() -> Type {
    let kind = object("GroupVersionKind", &["group", "version", "kind"], Vec::new());
    let resource = object("GroupVersionResource", &["group", "version", "resource"], Vec::new());
    let string_list = Type::list(Type::String);
    let user_fields = vec![("groups", string_list.clone()), ("extra", Type::map(Type::String, string_list))];

    let fields = vec![
        ("kind", kind.clone()),
        ("requestKind", kind),
        ("resource", resource.clone()),
        ("requestResource", resource),
        ("userInfo", object("UserInfo", &["username", "uid"], user_fields)),
        ("dryRun", Type::Bool),
        ("options", Type::Dyn),
    ];
    object(
        "AdmissionRequest",
        &["subResource", "requestSubResource", "name", "namespace", "operation"],
        fields,
    )
}

/// Type of `namespaceObject`. Upstream: cel.BuildNamespaceType
fn namespace_type() -> Type {
    let string_list = Type::list(Type::String);
    let string_map = Type::map(Type::String, Type::String);
    let metadata_fields = vec![
        ("labels", string_map.clone()),
        ("annotations", string_map),
        ("creationTimestamp", Type::Timestamp),
        ("deletionTimestamp", Type::Timestamp),
        ("deletionGracePeriodSeconds", Type::Int),
        ("generation", Type::Int),
        ("finalizers", string_list.clone()),
    ];
    let metadata_strings = ["name", "generateName", "namespace", "UID", "resourceVersion"];

    let time = vec![("lastTransitionTime", Type::Timestamp)];
    let condition = object("NamespaceCondition", &["status", "type", "message", "reason"], time);

    let fields = vec![
        ("metadata", object("NamespaceMetadata", &metadata_strings, metadata_fields)),
        ("spec", object("NamespaceSpec", &[], vec![("finalizers", string_list)])),
        ("status", object("NamespaceStatus", &["phase"], vec![("conditions", Type::list(condition))])),
    ];
    object("Namespace", &[], fields)
}

/// Type of the objects of a kind, for type checking. Dynamic for a custom resource without a schema.
///
/// Upstream: validating.TypeChecker.declType
pub fn type_of_kind(kind: &str, schema: &Arc<Struct>) -> Type {
    let Some(open) = schema.open() else { return of_struct(kind, schema) };
    let compiled = open.compiled();
    let Some(declared) = compiled.structural().and_then(|structural| declared_type(structural, true)) else {
        return Type::Dyn;
    };
    let Type::Object(members) = declared.ty_named(kind.to_owned()) else { return Type::Dyn };

    let fields = Arc::new(CustomFields {
        typed: StructFields { name: kind.to_owned(), ty: Arc::clone(schema) },
        members,
    });
    Type::Object(ObjectType { name: kind.into(), fields })
}

/// Fields of a built-in type. They are looked up on use, because types may contain themselves.
struct StructFields {
    name: String,
    ty: Arc<Struct>,
}

impl Fields for StructFields {
    fn field(&self, name: &str) -> Option<Type> {
        let has_name = |known: &str| known == name || escape(known).is_some_and(|escaped| escaped == name);
        let field = self.ty.fields().iter().find(|field| has_name(&field.name))?;
        of_schema(&format!("{}.{name}", self.name), &field.ty)
    }
}

/// Fields of a custom object. Unlike validation rules, policies see all of its metadata.
struct CustomFields {
    typed: StructFields,
    members: ObjectType,
}

impl Fields for CustomFields {
    fn field(&self, name: &str) -> Option<Type> {
        self.typed.field(name).or_else(|| self.members.fields.field(name))
    }
}

fn of_struct(name: &str, ty: &Arc<Struct>) -> Type {
    let fields = Arc::new(StructFields { name: name.to_owned(), ty: Arc::clone(ty) });
    Type::Object(ObjectType { name: name.into(), fields })
}

fn of_schema(name: &str, ty: &SchemaType) -> Option<Type> {
    Some(match ty {
        SchemaType::Bool => Type::Bool,
        SchemaType::Int(_) => Type::Int,
        SchemaType::Float => Type::Double,
        SchemaType::String | SchemaType::Special(Special::Duration) => Type::String,
        SchemaType::Bytes => Type::Bytes,
        SchemaType::Special(Special::Time | Special::MicroTime) => Type::Timestamp,
        SchemaType::Special(_) => Type::Dyn,
        SchemaType::Struct(ty) => of_struct(name, ty),
        SchemaType::List(list) => Type::list(of_schema(&format!("{name}.@idx"), &list.item)?),
        SchemaType::Map(map) => Type::map(Type::String, of_schema(&format!("{name}.@elem"), &map.value)?),
    })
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
    fn wrapper_counts_as_the_type_of_its_value() {
        let compile = |expression| Compiler::new(false).compile(expression, Purpose::Condition).map(drop);
        compile("google.protobuf.BoolValue{value: true}").unwrap();
        compile("[[1], [google.protobuf.Int64Value{}]].size() == 2").unwrap();
        compile("google.protobuf.Int64Value{}").unwrap_err();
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
