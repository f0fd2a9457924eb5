//! Messages and the JSON that their fields contain, parsed from a data file.

use super::Form;
use pintle_meta::Value;
use std::collections::HashMap;
use std::sync::LazyLock;

const FACTS: &str = include_str!("../../../data/gnostic.facts");

/// All messages of one form.
pub(super) struct Messages(HashMap<&'static str, Message>);

/// One message.
pub(super) struct Message {
    pub(super) shape: Shape,
    pub(super) fields: Vec<Field>,
}

/// How a message's JSON looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// An object; fields are members.
    Object,
    /// Any JSON: YAML text.
    Any,
    /// The value of one of its fields.
    Choice,
    /// A list.
    List,
    /// A list, or its only item alone.
    OneOrMore,
}

/// One field of a message.
pub(super) struct Field {
    pub(super) number: u32,
    pub(super) ty: Ty,
    pub(super) repeated: bool,
    pub(super) source: Source,
}

/// Type of a field, or of its items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ty {
    String,
    Bool,
    Int,
    Double,
    Message(&'static str),
}

/// Members of the JSON object that a field contains.
pub(super) enum Source {
    /// The one of this name.
    Member(String),
    /// Those that begin with `x-`, as named values.
    Extensions,
    /// All others, as named values.
    Entries,
}

impl Messages {
    /// The table of a form.
    pub(super) fn of(form: Form) -> &'static Messages {
        static V2: LazyLock<Messages> = LazyLock::new(|| Messages::read("v2 "));
        static V3: LazyLock<Messages> = LazyLock::new(|| Messages::read("v3 "));
        match form {
            Form::V2 => &V2,
            Form::V3 => &V3,
        }
    }

    fn read(prefix: &str) -> Messages {
        Messages(FACTS.lines().filter_map(|line| line.strip_prefix(prefix)).map(parse_message).collect())
    }

    pub(super) fn get(&self, name: &str) -> &Message {
        self.0.get(name).expect("the facts hold every message that they name")
    }

    pub(super) fn document(&self) -> &Message {
        self.get("Document")
    }

    /// The type of the values of a list of named values: `NamedSchema` -> `Schema`.
    pub(super) fn value_of(&self, named: Ty) -> Ty {
        match named {
            Ty::Message(name) => {
                let fields = &self.get(name).fields;
                fields.iter().find(|field| field.number == VALUE).map_or(Ty::String, |field| field.ty)
            }
            scalar => scalar,
        }
    }
}

/// Numbers of the fields of a named value.
pub(super) const NAME: u32 = 1;
pub(super) const VALUE: u32 = 2;
/// Number of the text of an `Any`.
pub(super) const YAML: u32 = 2;

impl Message {
    pub(super) fn field(&self, number: u32) -> Option<&Field> {
        self.fields.iter().find(|field| field.number == number)
    }

    /// Field of a choice for `value`. In version 2, schemas contain their reference; elsewhere it is a separate
    /// message.
    pub(super) fn chosen(&self, value: &Value) -> Option<&Field> {
        if value.get("$ref").is_some()
            && let Some(field) = self.fields.iter().find(|field| field.is_reference())
        {
            return Some(field);
        }

        self.fields.iter().find(|field| match (&field.source, field.ty) {
            (_, Ty::Bool) => value.as_bool().is_some(),
            (_, Ty::Int | Ty::Double) => matches!(value, Value::Int(_) | Value::Float(_)),
            (_, Ty::String) => value.as_str().is_some(),
            (Source::Member(key), Ty::Message(_)) => {
                value.as_map().is_some() && !field.is_reference() && is_alternative_for(key, value)
            }
            _ => false,
        })
    }
}

impl Field {
    fn is_reference(&self) -> bool {
        matches!(&self.source, Source::Member(key) if key == "reference" || key == "jsonReference")
    }
}

/// Whether an object belongs to the message with this name in a choice.
fn is_alternative_for(name: &str, value: &Value) -> bool {
    let location = value.text_at(&["in"]);
    let ty = value.text_at(&["type"]);
    let flow = value.text_at(&["flow"]);

    match name {
        "bodyParameter" => location == "body",
        "nonBodyParameter" => location != "body",
        "headerParameterSubSchema" => location == "header",
        "formDataParameterSubSchema" => location == "formData",
        "queryParameterSubSchema" => location == "query",
        "pathParameterSubSchema" => location == "path",
        "schema" => ty != "file",
        "fileSchema" => ty == "file",
        "basicAuthenticationSecurity" => ty == "basic",
        "apiKeySecurity" => ty == "apiKey",
        "oauth2ImplicitSecurity" => flow == "implicit",
        "oauth2PasswordSecurity" => flow == "password",
        "oauth2ApplicationSecurity" => flow == "application",
        "oauth2AccessCodeSecurity" => flow == "accessCode",
        _ => true,
    }
}

fn parse_message(line: &'static str) -> (&'static str, Message) {
    let mut words = line.split(' ');
    let name = words.next().expect("a message has a name");
    let words: Vec<&'static str> = words.collect();

    let is_choice = words.iter().any(|word| word.starts_with('|'));
    let shape = match name {
        "Any" => Shape::Any,
        "StringArray" => Shape::List,
        "TypeItem" | "ItemsItem" => Shape::OneOrMore,
        _ if is_choice => Shape::Choice,
        _ => Shape::Object,
    };
    (name, Message { shape, fields: words.into_iter().map(parse_field).collect() })
}

/// `[|]NAME=NUMBER:[*]TYPE`
fn parse_field(word: &'static str) -> Field {
    let (name, rest) = word.trim_start_matches('|').split_once('=').expect("a field has a number");
    let (number, ty) = rest.split_once(':').expect("a field has a type");
    let (repeated, ty) = ty.strip_prefix('*').map_or((false, ty), |ty| (true, ty));

    let is_named = repeated && ty.starts_with("Named");
    let source = match name {
        "vendor_extension" | "specification_extension" => Source::Extensions,
        _ if is_named => Source::Entries,
        "_ref" => Source::Member("$ref".to_owned()),
        _ => Source::Member(camel_case(name)),
    };
    let ty = match ty {
        "string" => Ty::String,
        "bool" => Ty::Bool,
        "int64" => Ty::Int,
        "double" => Ty::Double,
        message => Ty::Message(message),
    };

    Field { number: number.parse().expect("a field's number"), ty, repeated, source }
}

/// `operation_id` -> `operationId`
fn camel_case(name: &str) -> String {
    let mut parts = name.split('_');
    let mut camel = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let mut chars = part.chars();
        camel.extend(chars.next().into_iter().flat_map(char::to_uppercase));
        camel.push_str(chars.as_str());
    }
    camel
}
