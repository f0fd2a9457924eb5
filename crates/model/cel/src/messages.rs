//! The well-known messages of protobuf that stand for values of CEL. For example, `google.protobuf.Duration{seconds: 1}`
//! is `duration('1s')`. Kubernetes registers no other messages.
//!
//! Upstream: types.Registry.NewValue

use crate::eval::{Context, EvalError};
use crate::types::{Fields, Type};
use crate::value::{Key, Map, NANOS_PER_SECOND, Timestamp, Val};
use std::collections::BTreeMap;
use std::sync::Arc;

/// JSON has greater integers as strings, because a double would lose their last digits.
const JSON_INTEGER_MAX: u64 = (1 << 53) - 1;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Message {
    Duration,
    Timestamp,
    Wrapper(Scalar),
    ListValue,
    Struct,
    Value,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Scalar {
    Bool,
    Bytes,
    Double,
    Float,
    Int32,
    Int64,
    String,
    Uint32,
    Uint64,
}

impl Message {
    pub(crate) fn named(name: &str) -> Option<Message> {
        Some(match name.trim_start_matches('.').strip_prefix("google.protobuf.")? {
            "Duration" => Message::Duration,
            "Timestamp" => Message::Timestamp,
            "BoolValue" => Message::Wrapper(Scalar::Bool),
            "BytesValue" => Message::Wrapper(Scalar::Bytes),
            "DoubleValue" => Message::Wrapper(Scalar::Double),
            "FloatValue" => Message::Wrapper(Scalar::Float),
            "Int32Value" => Message::Wrapper(Scalar::Int32),
            "Int64Value" => Message::Wrapper(Scalar::Int64),
            "StringValue" => Message::Wrapper(Scalar::String),
            "UInt32Value" => Message::Wrapper(Scalar::Uint32),
            "UInt64Value" => Message::Wrapper(Scalar::Uint64),
            "ListValue" => Message::ListValue,
            "Struct" => Message::Struct,
            "Value" => Message::Value,
            _ => return None,
        })
    }

    /// Type of the value that the message stands for.
    pub(crate) fn ty(self) -> Type {
        match self {
            Message::Duration => Type::Duration,
            Message::Timestamp => Type::Timestamp,
            Message::Wrapper(scalar) => Type::Nullable(Arc::new(scalar.zero().ty())),
            Message::ListValue => Type::list(Type::Dyn),
            Message::Struct => Type::map(Type::String, Type::Dyn),
            Message::Value => Type::Dyn,
        }
    }

    /// The value of the message with these fields.
    pub(crate) fn value<'a>(
        self,
        fields: &BTreeMap<Key, Val<'a>>,
        context: &Context<'_>,
    ) -> Result<Val<'a>, EvalError> {
        // The checker accepts `dyn` for any field.
        for (key, value) in fields {
            let name = Val::from(key.clone()).to_string();
            let ty = self.field(&name).ok_or_else(|| EvalError::new(format!("no such field: {name}")))?;
            if ty.name() != value.ty().name() {
                return Err(EvalError::new(format!("field type conversion error for {name}: it is no {ty}")));
            }
        }

        let field = |name: &str| fields.get(&Key::String(name.into()));
        let integer = |name: &str| if let Some(Val::Int(number)) = field(name) { *number } else { 0 };
        let seconds = integer("seconds");
        let nanos = i64::from(i32::try_from(integer("nanos")).map_err(|_| overflow())?);

        match (self, fields.values().next()) {
            (Message::Duration, _) => {
                Ok(Val::Duration(seconds.saturating_mul(NANOS_PER_SECOND).saturating_add(nanos)))
            }
            (Message::Timestamp, _) => {
                let time = Timestamp::from_unix(seconds, 0).and_then(|time| time.add(nanos));
                time.map(Val::Timestamp).ok_or_else(|| EvalError::new("timestamp overflow"))
            }
            (Message::Wrapper(scalar), Some(value)) => scalar.narrow(value),
            (Message::Wrapper(scalar), None) => Ok(scalar.zero()),
            (Message::ListValue, None) => Ok(Val::list(Vec::new())),
            (Message::Struct, None) => Ok(Val::map([])),
            (_, Some(value)) if field("null_value").is_none() => as_json(value, context),
            _ => Ok(Val::Null),
        }
    }
}

impl Fields for Message {
    fn field(&self, name: &str) -> Option<Type> {
        Some(match (self, name) {
            (Message::Duration | Message::Timestamp, "seconds" | "nanos")
            | (Message::Value, "null_value") => Type::Int,
            (Message::Wrapper(scalar), "value") => scalar.zero().ty(),
            (Message::ListValue, "values") | (Message::Value, "list_value") => Message::ListValue.ty(),
            (Message::Struct, "fields") | (Message::Value, "struct_value") => Message::Struct.ty(),
            (Message::Value, "bool_value") => Type::Bool,
            (Message::Value, "number_value") => Type::Double,
            (Message::Value, "string_value") => Type::String,
            _ => return None,
        })
    }
}

impl Scalar {
    fn zero<'a>(self) -> Val<'a> {
        match self {
            Scalar::Bool => Val::Bool(false),
            Scalar::Bytes => Val::Bytes([].into()),
            Scalar::Double | Scalar::Float => Val::Double(0.0),
            Scalar::Int32 | Scalar::Int64 => Val::Int(0),
            Scalar::String => Val::string(""),
            Scalar::Uint32 | Scalar::Uint64 => Val::Uint(0),
        }
    }

    /// The value as a field of this type holds it.
    fn narrow<'a>(self, value: &Val<'a>) -> Result<Val<'a>, EvalError> {
        match (self, value) {
            (Scalar::Float, Val::Double(number)) => Ok(Val::Double(f64::from(*number as f32))),
            (Scalar::Int32, Val::Int(number)) if i32::try_from(*number).is_err() => Err(overflow()),
            (Scalar::Uint32, Val::Uint(number)) if u32::try_from(*number).is_err() => Err(overflow()),
            _ => Ok(value.clone()),
        }
    }
}

/// The value as a `google.protobuf.Value` holds it. For example, `[1, b'a']` becomes `[1.0, 'YQ==']`.
fn as_json<'a>(value: &Val<'a>, context: &Context<'_>) -> Result<Val<'a>, EvalError> {
    context.work(1)?;

    Ok(match value {
        Val::Null | Val::Bool(_) | Val::Double(_) | Val::String(_) => value.clone(),
        Val::Int(number) if number.unsigned_abs() <= JSON_INTEGER_MAX => Val::Double(*number as f64),
        Val::Uint(number) if *number <= JSON_INTEGER_MAX => Val::Double(*number as f64),
        Val::Int(_) | Val::Uint(_) | Val::Duration(_) | Val::Timestamp(_) => Val::string(value.to_string()),
        Val::Bytes(bytes) => {
            context.write(bytes.len())?;
            Val::string(pintle_meta::base64::encode(bytes))
        }
        Val::List(list) => {
            Val::list(list.iter().map(|item| as_json(&item?, context)).collect::<Result<_, _>>()?)
        }
        Val::Map(map) if map.keys().all(|key| matches!(key, Key::String(_))) => {
            let mut members = BTreeMap::new();
            for key in map.keys() {
                let member = map.get(&key)?.unwrap_or(Val::Null);
                members.insert(key, as_json(&member, context)?);
            }
            Val::Map(Map::new(members))
        }
        Val::Optional(Some(value)) => as_json(value, context)?,
        _ => {
            return Err(EvalError::new(format!(
                "type conversion error from '{}' to JSON",
                value.ty().name()
            )));
        }
    })
}

fn overflow() -> EvalError {
    EvalError::new("integer overflow")
}
