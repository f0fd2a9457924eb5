//! A user as the UserInfo of reviews.

use super::User;
use pintle_meta::{Map, Value};

/// UserInfo of a user, in the order of its fields.
pub fn user_info(user: &User) -> Value {
    let mut info = Map::new();
    for (key, text) in [("username", &user.name), ("uid", &user.uid)] {
        if !text.is_empty() {
            info.insert(key, text.as_str());
        }
    }
    if !user.groups.is_empty() {
        info.insert("groups", texts(&user.groups));
    }

    let mut extra: Map =
        user.extra.iter().map(|(key, values)| (key.as_str().into(), texts(values))).collect();
    if !extra.is_empty() {
        extra.sort();
        info.insert("extra", extra);
    }
    Value::Map(info)
}

fn texts(texts: &[String]) -> Value {
    texts.iter().map(|text| Value::from(text.as_str())).collect()
}
