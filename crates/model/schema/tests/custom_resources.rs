//! Custom resources: their OpenAPI documents, and strategies and validation that are made at run time.

use pintle_meta::{GroupVersionKind, Str, Value};
use pintle_schema::openapi::{Api, Types, v2_document, v3_document, v3_names};
use pintle_schema::resource::{Access, Names, Scope, StrategyFlags, Subresource, Verb, Verbs, Version, View};
use pintle_schema::types::{Field, Struct, Type};
use pintle_schema::validation::{ErrorList, FieldValue, ValidationContext, validate_object_meta};
use pintle_schema::{DefaultStrategy, MetadataValidation, Resource, Strategy, Validation};
use std::sync::Arc;

const TAB: &str = "com.example.stable.v1.Tab";
const LIST_OPTIONS: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.ListOptions";

/// A custom kind, and options of lists with one field.
struct Custom {
    options: Arc<Struct>,
}

impl Types for Custom {
    fn definition(&self, name: &str) -> Option<&Arc<Struct>> {
        (name == LIST_OPTIONS).then_some(&self.options)
    }

    fn kind(&self, _: &GroupVersionKind) -> Option<&Arc<Struct>> {
        None
    }

    fn kinds_of(&self, _: &str) -> Vec<GroupVersionKind> {
        Vec::new()
    }

    fn unions(&self, _: &str) -> Option<Value> {
        None
    }

    fn describe(&self, _: &str, field: Option<&str>) -> Option<&str> {
        field.map(|_| "how many")
    }

    fn custom(&self, definition: &str) -> bool {
        definition == TAB
    }

    fn ready(&self, definition: &str, version_3: bool) -> Option<Value> {
        let items = if version_3 { "#/components/schemas/" } else { "#/definitions/" };
        match definition.strip_prefix(TAB)? {
            "" => Some(Value::from([("pattern", "^a".into())])),
            "List" => Some(Value::from([("items", Value::from([("$ref", format!("{items}{TAB}").into())]))])),
            _ => None,
        }
    }
}

fn laid_out(name: &str, definition: &str, fields: Vec<Field>) -> Arc<Struct> {
    let ty = Struct::new(name, format!("v1.{name}"), definition, false);
    ty.lay_out(fields, Vec::new());
    Arc::new(ty)
}

fn limit() -> Field {
    let ty = Type::Int(pintle_schema::types::IntType::I64);
    Field { go_type: "int64".into(), go_name: "Limit".into(), ..Field::new("limit", ty) }
}

fn tabs(strategy: Arc<dyn Strategy>, validation: Arc<dyn Validation>) -> Arc<Resource> {
    let kind = GroupVersionKind::new("stable.example.com", "v1", "Tab");
    let schema = laid_out("Tab", TAB, Vec::new());
    let scale = Subresource {
        name: "scale".into(),
        kind: GroupVersionKind::new("autoscaling", "v1", "Scale"),
        schema: None,
        verbs: Verbs::of([Verb::Get, Verb::Patch, Verb::Update]),
        resets: Vec::new(),
        access: Access::Documents,
        view: View::Action,
        columns: Vec::new(),
    };

    Arc::new(Resource {
        group: kind.group.clone(),
        names: Names {
            plural: "tabs".into(),
            singular: "tab".into(),
            kind: "Tab".into(),
            list_kind: "TabList".into(),
            short_names: Vec::new(),
            categories: Vec::new(),
        },
        scope: Scope::Namespaced,
        removed_versions_of: |_| &[],
        versions: vec![Version {
            name: "v1".into(),
            served: true,
            kind,
            schema,
            verbs: Verbs::of(Verb::ALL),
            columns: Vec::new(),
            selectable_fields: Vec::new(),
            subresources: vec![scale],
            deprecated: None,
            lifecycle: Default::default(),
            is_of_later_release: false,
        }],
        storage: None,
        generation: 1,
        spec_generation: 1,
        flags: StrategyFlags::default(),
        validation,
        strategy,
    })
}

#[test]
fn v3_document_of_custom_group_names_its_kinds() {
    let types = Custom { options: laid_out("ListOptions", LIST_OPTIONS, vec![limit()]) };
    let resources = [tabs(Arc::new(DefaultStrategy), Arc::new(MetadataValidation))];
    let api = Api { resources: &resources, types: &types, version: "1.36" };
    let names = v3_names(&api);
    assert!(names.contains("apis/stable.example.com/v1") && !names.contains("apis/stable.example.com"));

    let document = v3_document(&api, "apis/stable.example.com/v1").unwrap();
    assert_eq!(document.text_at(&["info", "title"]), "Kubernetes CRD Swagger");

    let keys = |at: &[&str]| -> Vec<Str> {
        document.at(at).and_then(Value::as_map).into_iter().flat_map(|map| map.keys().cloned()).collect()
    };
    assert_eq!(
        keys(&["paths"]),
        [
            "/apis/stable.example.com/v1/namespaces/{namespace}/tabs",
            "/apis/stable.example.com/v1/namespaces/{namespace}/tabs/{name}",
            "/apis/stable.example.com/v1/namespaces/{namespace}/tabs/{name}/scale",
            "/apis/stable.example.com/v1/tabs",
        ]
    );
    assert_eq!(keys(&["components", "schemas"]), [TAB, "com.example.stable.v1.TabList"]);

    let collection = &document["paths"]["/apis/stable.example.com/v1/namespaces/{namespace}/tabs"];
    let id = collection.text_at(&["delete", "operationId"]);
    assert_eq!(id, "deleteStableExampleComV1CollectionNamespacedTab");

    let item = ["paths", "/apis/stable.example.com/v1/namespaces/{namespace}/tabs/{name}"];
    let patches = keys(&[&item[..], &["patch", "requestBody", "content"]].concat());
    assert!(!patches.iter().any(|media| media.contains("strategic")), "{patches:?}");
    let media_types = keys(&[&item[..], &["get", "responses", "200", "content"]].concat());
    assert_eq!(media_types, ["application/json", "application/yaml"]);
}

#[test]
fn v2_document_includes_custom_resources() {
    let types = Custom { options: laid_out("ListOptions", LIST_OPTIONS, vec![limit()]) };
    let resources = [tabs(Arc::new(DefaultStrategy), Arc::new(MetadataValidation))];
    let document = v2_document(&Api { resources: &resources, types: &types, version: "1.36" });

    let list = &document["paths"]["/apis/stable.example.com/v1/tabs"]["get"];
    let schema = list.text_at(&["responses", "200", "schema", "$ref"]);
    assert_eq!(schema, "#/definitions/com.example.stable.v1.TabList");
    assert_eq!(document.text_at(&["definitions", TAB, "pattern"]), "^a");
    assert!(document["paths"].get("/apis/stable.example.com/").is_none());
}

/// Default of one field, as a CRD gives it.
#[derive(Debug)]
struct FieldDefault {
    name: String,
    value: Value,
}

impl Strategy for FieldDefault {
    fn set_defaults(&self, _version: &str, object: &mut Value) {
        if let Value::Map(members) = object
            && !members.contains_key(&self.name)
        {
            members.insert(self.name.as_str(), self.value.clone());
        }
    }
}

/// Upper bound of one field, as a CRD gives it.
#[derive(Debug)]
struct Maximum {
    name: String,
    value: i64,
}

impl Validation for Maximum {
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        let field = object.get(&self.name);
        if field.int() > self.value {
            errors.push(field.invalid(format!("should be less than or equal to {}", self.value)));
        }
    }
}

#[test]
fn strategy_and_validation_can_be_made_at_run_time() {
    let serve = |name: &str, default: i64, maximum: i64| {
        let strategy = FieldDefault { name: name.to_owned(), value: default.into() };
        let resource = tabs(Arc::new(strategy), Arc::new(Maximum { name: name.to_owned(), value: maximum }));
        let mut object = Value::from([("metadata", Value::from([("name", "a".into())]))]);

        resource.strategy.set_defaults("v1", &mut object);
        let mut errors = ErrorList::new();
        let root = FieldValue::root(&object, &resource.versions[0].schema);
        resource.validation.validate(&root, &ValidationContext::default(), &mut errors);
        errors.iter().map(ToString::to_string).collect::<Vec<_>>()
    };

    assert_eq!(serve("width", 3, 4), [""; 0]);
    assert_eq!(serve("height", 5, 4), ["height: Invalid value: 5: should be less than or equal to 4"]);
}
