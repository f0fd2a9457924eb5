//! Lists in JSON (compact or indented) and YAML, written item by item.

use super::objects::{Object, Objects};
use super::streamed_list::{self, Items};
use super::{ResponseEncoder, SharedForm};
use crate::request::respond::{As, Format};
use pintle_flowcontrol::cpu::WorkPermit;
use pintle_meta::value::{to_pretty_json, write_json};
use pintle_meta::{List, Map, Status, Str, Value};
use pintle_resources::work_size;
use pintle_schema::table::IncludeObject;
use pintle_schema::yaml;
use pintle_transport::Response;
use pintle_watchcache::Entry;

/// Indentation of items in an indented JSON list.
const INDENT: &[u8] = b"    ";

impl ResponseEncoder {
    /// Response with a list. `empty` is the list without its items.
    pub(super) async fn list_in_text(self, objects: Objects, empty: &Value) -> Result<Response, Status> {
        let text = match self.negotiated.format {
            Format::Yaml => Text::Yaml,
            _ if self.negotiated.pretty => Text::Indented,
            _ => Text::Compact,
        };
        let (head, frame) = Frame::new(text, empty);
        let content_type = self.negotiated.format.content_type();

        let threads = self.server.flows.threads.of_current_request();
        let items = TextItems { encoder: self, objects, frame };
        streamed_list::respond(content_type, head, items, threads).await
    }
}

/// Items of a list, and the text around them.
struct TextItems {
    encoder: ResponseEncoder,
    objects: Objects,
    frame: Frame,
}

impl TextItems {
    /// Appends the item of a list of metadata in compact JSON. Appends nothing for other lists, or if the object has to be decoded.
    fn copy_metadata(&self, entry: &Entry, out: &mut Vec<u8>) -> Option<()> {
        let (Text::Compact, As::PartialList(version)) = (self.frame.text, &self.encoder.negotiated.shape)
        else {
            return None;
        };
        self.encoder.stored(entry, entry.mod_revision())?.put_partial_json(version, out)
    }

    /// Appends the row of a table as kubectl asks for it, from a part of the object. Appends nothing for other lists, or if the
    /// whole object has to be decoded.
    fn put_row(&self, permit: &mut WorkPermit, entry: &Entry, out: &mut Vec<u8>) -> Option<()> {
        let ResponseEncoder { negotiated, include, default_name, server, endpoint, .. } = &self.encoder;
        let (Text::Compact, As::Table(version), IncludeObject::Metadata, None) =
            (self.frame.text, &negotiated.shape, include, default_name)
        else {
            return None;
        };
        endpoint.resource.strategy.row_inputs()?;

        let stored = self.encoder.stored(entry, entry.mod_revision())?;
        permit.reserve(work_size::of_encoded(stored.bytes));
        stored.put_row_json(version, server.sources.unix_seconds(), out)
    }
}

impl Items for TextItems {
    async fn add_next(&mut self, out: &mut Vec<u8>) -> Result<bool, Status> {
        let Some(object) = self.objects.next().await? else {
            self.frame.end(out);
            return Ok(false);
        };

        self.frame.separate(out);
        if let Object::Stored(entry) = &object
            && self.copy_metadata(entry, out).is_some()
        {
            return Ok(true);
        }

        match (object, self.encoder.shared_form()) {
            (Object::Stored(entry), Some(SharedForm::Json)) => {
                if self.encoder.copy_json_item(&entry, out).is_none() {
                    let permit = &mut WorkPermit::acquire().await;
                    let object =
                        self.encoder.encoded(permit, SharedForm::Json, &entry, entry.mod_revision())?;
                    self.encoder.put_json_item(&object, out);
                }
            }
            (object, _) => {
                let permit = &mut WorkPermit::acquire().await;
                if let Object::Stored(entry) = &object
                    && self.put_row(permit, entry, out).is_some()
                {
                    return Ok(true);
                }

                let object = self.encoder.object_value(permit, object)?;
                self.frame.item(self.encoder.item(object)?, out);
            }
        }
        Ok(true)
    }
}

/// Text format of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Text {
    Compact,
    Indented,
    Yaml,
}

/// Text around the items of a list.
struct Frame {
    text: Text,
    /// Value of the items in an empty list: `[]` or `null`.
    none: Vec<u8>,
    /// Text after the items.
    tail: Vec<u8>,
    is_empty: bool,
}

impl Frame {
    /// Splits the list `empty`, which has no items, into the text before the items and the frame.
    fn new(text: Text, empty: &Value) -> (Vec<u8>, Frame) {
        let mut before: Vec<_> = empty.as_map().into_iter().flat_map(Map::iter).collect();
        let at = before.iter().position(|(name, _)| matches!(name.as_str(), "items" | "rows"));
        let mut after = before.split_off(at.expect("a list has items"));
        let (name, none) = after.remove(0);

        let Ends { head, tail } = match text {
            Text::Compact => Ends::compact(before, name, after),
            Text::Indented => Ends::indented(before, name, after),
            Text::Yaml => Ends::yaml(before, name, after),
        };

        let mut none_text = Vec::new();
        write_json(none, &mut none_text);
        (head, Frame { text, none: none_text, tail, is_empty: true })
    }

    /// Appends an item, after [`separate`](Self::separate).
    fn item(&self, item: Value, out: &mut Vec<u8>) {
        match self.text {
            Text::Compact => write_json(&item, out),
            Text::Indented => {
                // JSON strings contain no raw line breaks, so every line can be indented.
                for (at, line) in to_pretty_json(&item).split(|byte| *byte == b'\n').enumerate() {
                    if at > 0 {
                        out.push(b'\n');
                    }
                    out.extend_from_slice(INDENT);
                    out.extend_from_slice(line);
                }
            }
            Text::Yaml => out.extend(yaml::emit(&Value::List(List::from_iter([item])))),
        }
    }

    fn separate(&mut self, out: &mut Vec<u8>) {
        let is_first = std::mem::take(&mut self.is_empty);
        out.extend_from_slice(match (self.text, is_first) {
            (Text::Compact, true) => b"[",
            (Text::Compact, false) => b",",
            (Text::Indented, true) => b"[\n",
            (Text::Indented, false) => b",\n",
            (Text::Yaml, true) => b"\n",
            (Text::Yaml, false) => b"",
        });
    }

    fn end(&mut self, out: &mut Vec<u8>) {
        match (self.text, self.is_empty) {
            (Text::Yaml, true) => {
                out.push(b' ');
                out.extend_from_slice(&self.none);
                out.push(b'\n');
            }
            (_, true) => out.extend_from_slice(&self.none),
            (Text::Compact, false) => out.push(b']'),
            (Text::Indented, false) => out.extend_from_slice(b"\n  ]"),
            (Text::Yaml, false) => {}
        }

        out.extend_from_slice(&self.tail);
    }
}

/// Members of a list besides its items.
type Members<'a> = Vec<(&'a Str, &'a Value)>;

/// Text before and after the value of the member `items_name`, which stands between the members `before` and
/// `after`.
struct Ends {
    head: Vec<u8>,
    tail: Vec<u8>,
}

impl Ends {
    fn compact(before: Members<'_>, items_name: &Str, after: Members<'_>) -> Ends {
        let mut head = b"{".to_vec();
        for (name, value) in before {
            write_member(name, value, &mut head);
            head.push(b',');
        }
        head.extend_from_slice(format!("\"{items_name}\":").as_bytes());

        let mut tail = Vec::new();
        for (name, value) in after {
            tail.push(b',');
            write_member(name, value, &mut tail);
        }
        tail.extend_from_slice(b"}\n");

        Ends { head, tail }
    }

    fn indented(before: Members<'_>, items_name: &Str, after: Members<'_>) -> Ends {
        let mut head = to_pretty_json(&object_of(before));
        // The closing brace comes after the items.
        head.truncate(head.len() - "\n}".len());
        head.extend_from_slice(format!(",\n  \"{items_name}\": ").as_bytes());

        let tail = if after.is_empty() {
            b"\n}".to_vec()
        } else {
            let json = to_pretty_json(&object_of(after));
            [b",", &json["{".len()..]].concat()
        };

        Ends { head, tail }
    }

    fn yaml<'a>(before: Members<'a>, items_name: &Str, after: Members<'a>) -> Ends {
        let emit = |members: Members<'_>| {
            if members.is_empty() { Vec::new() } else { yaml::emit(&object_of(members)) }
        };

        // Keys are sorted, so some members come after the items.
        let others = before.into_iter().chain(after);
        let (before, after) = others.partition(|(name, _)| *name < items_name);

        let mut head = emit(before);
        head.extend_from_slice(format!("{items_name}:").as_bytes());
        Ends { head, tail: emit(after) }
    }
}

fn write_member(name: &Str, value: &Value, out: &mut Vec<u8>) {
    write_json(&Value::String(name.clone()), out);
    out.push(b':');
    write_json(value, out);
}

fn object_of(members: Members<'_>) -> Value {
    let owned = members.into_iter().map(|(name, value)| (name.clone(), value.clone()));
    Value::Map(owned.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    /// Encodes the whole list at once.
    fn whole(text: Text, empty: &Value, items: &[Value]) -> Vec<u8> {
        let mut list = empty.clone();
        let name = if empty.get("rows").is_some() { "rows" } else { "items" };
        if !items.is_empty() {
            *list.as_map_mut().unwrap().entry(name) = Value::List(items.iter().cloned().collect());
        }

        match text {
            Text::Compact => [to_json(&list), b"\n".to_vec()].concat(),
            Text::Indented => to_pretty_json(&list),
            Text::Yaml => yaml::emit(&list),
        }
    }

    #[test]
    fn list_written_item_by_item_equals_the_list_encoded_at_once() {
        let words =
            "many words that are folded at the end of a line because they do not fit into eighty columns";
        let rich = r#"{"metadata":{"name":"a","labels":{"x":"1"}},"data":{"k":"a\nb\n","w":"WORDS"},"l":[1,[2],{}]}"#;
        let rich = rich.replace("WORDS", words);
        let items: Vec<Value> =
            ["{}", r#"{"cells":["a",null]}"#, &rich, "[]"].map(|item| parse(item.as_bytes()).unwrap()).into();

        for empty in [
            r#"{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"1"},"items":[]}"#,
            r#"{"apiVersion":"g/v1","items":[],"kind":"TabList","metadata":{"continue":"","resourceVersion":"1"}}"#,
            r#"{"kind":"PartialObjectMetadataList","apiVersion":"meta.k8s.io/v1","metadata":{},"items":null}"#,
            r#"{"kind":"Table","apiVersion":"meta.k8s.io/v1","metadata":{},"columnDefinitions":[{"name":"Name"}],"rows":null}"#,
        ] {
            let empty = parse(empty.as_bytes()).unwrap();
            for text in [Text::Compact, Text::Indented, Text::Yaml] {
                for count in 0..=items.len() {
                    let (mut out, mut frame) = Frame::new(text, &empty);
                    for item in &items[..count] {
                        frame.separate(&mut out);
                        frame.item(item.clone(), &mut out);
                    }
                    frame.end(&mut out);

                    let want = String::from_utf8(whole(text, &empty, &items[..count])).unwrap();
                    assert_eq!(String::from_utf8(out).unwrap(), want, "{text:?} {count}");
                }
            }
        }
    }
}
