//! Encoder of pprof's `profile.proto`. The messages have only the fields that are set.

use crate::profile::{Profile, ValueType};
use flate2::Compression;
use flate2::write::GzEncoder;
use prost::Message;
use std::io::{self, Write};
use std::time::{Duration, UNIX_EPOCH};

/// ID of the only mapping. It tells tools that they need not look for symbols.
const MAPPING_ID: u64 = 1;

/// All texts in the other messages are indexes into `string_table`.
#[derive(Message)]
struct ProfileMessage {
    #[prost(message, repeated, tag = "1")]
    sample_type: Vec<ValueTypeMessage>,
    #[prost(message, repeated, tag = "2")]
    sample: Vec<Sample>,
    #[prost(message, repeated, tag = "3")]
    mapping: Vec<Mapping>,
    #[prost(message, repeated, tag = "4")]
    location: Vec<Location>,
    #[prost(message, repeated, tag = "5")]
    function: Vec<Function>,
    #[prost(string, repeated, tag = "6")]
    string_table: Vec<String>,
    #[prost(int64, tag = "9")]
    time_nanos: i64,
    #[prost(int64, tag = "10")]
    duration_nanos: i64,
    #[prost(message, optional, tag = "11")]
    period_type: Option<ValueTypeMessage>,
    #[prost(int64, tag = "12")]
    period: i64,
}

#[derive(Message)]
struct ValueTypeMessage {
    #[prost(int64, tag = "1")]
    name: i64,
    #[prost(int64, tag = "2")]
    unit: i64,
}

#[derive(Message)]
struct Sample {
    #[prost(uint64, repeated, tag = "1")]
    location_id: Vec<u64>,
    #[prost(int64, repeated, tag = "2")]
    value: Vec<i64>,
}

#[derive(Message)]
struct Mapping {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(int64, tag = "5")]
    filename: i64,
    #[prost(bool, tag = "7")]
    has_functions: bool,
}

#[derive(Message)]
struct Location {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    mapping_id: u64,
    #[prost(message, repeated, tag = "4")]
    line: Vec<Line>,
}

#[derive(Message)]
struct Line {
    #[prost(uint64, tag = "1")]
    function_id: u64,
}

/// It has no `system_name`: pprof would take the name for one of C++, and remove all between `<` and `>`.
#[derive(Message)]
struct Function {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(int64, tag = "2")]
    name: i64,
}

/// Encodes and compresses a profile.
pub(crate) fn encode(profile: &Profile) -> io::Result<Vec<u8>> {
    let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
    compressed.write_all(&ProfileMessage::of(profile).encode_to_vec())?;
    compressed.finish()
}

impl ProfileMessage {
    fn of(profile: &Profile) -> ProfileMessage {
        let mut message = ProfileMessage {
            string_table: vec![String::new()],
            time_nanos: nanos(profile.started.duration_since(UNIX_EPOCH).unwrap_or_default()),
            duration_nanos: nanos(profile.duration),
            period: profile.period,
            ..ProfileMessage::default()
        };

        let value_types = profile.profile_type.values;
        message.sample_type = value_types.iter().map(|value_type| message.value_type(*value_type)).collect();
        message.period_type = Some(message.value_type(profile.profile_type.period));
        let filename = message.string("pintle");
        message.mapping.push(Mapping { id: MAPPING_ID, filename, has_functions: true });

        // Each function has one location, with the same ID. IDs start at 1.
        for (id, name) in (1..).zip(&profile.functions) {
            let name = message.string(name);
            message.function.push(Function { id, name });
            message.location.push(Location {
                id,
                mapping_id: MAPPING_ID,
                line: vec![Line { function_id: id }],
            });
        }

        for (stack, values) in &profile.stacks {
            let location_id = stack.iter().map(|index| *index as u64 + 1).collect();
            message.sample.push(Sample { location_id, value: values.to_vec() });
        }
        message
    }

    fn value_type(&mut self, value_type: ValueType) -> ValueTypeMessage {
        ValueTypeMessage { name: self.string(value_type.name), unit: self.string(value_type.unit) }
    }

    fn string(&mut self, text: &str) -> i64 {
        self.string_table.push(text.to_owned());
        self.string_table.len() as i64 - 1
    }
}

fn nanos(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::GzDecoder;
    use std::io::Read;

    #[test]
    fn samples_refer_to_their_functions_by_id() {
        let mut profile = Profile::new(&crate::cpu::CPU, 10);
        profile.functions = vec!["main".to_owned(), "work".to_owned()];
        profile.stacks.insert(vec![1, 0], [3, 30]);

        let mut bytes = Vec::new();
        GzDecoder::new(&encode(&profile).unwrap()[..]).read_to_end(&mut bytes).unwrap();
        let message = ProfileMessage::decode(&bytes[..]).unwrap();

        let text = |index: i64| message.string_table[index as usize].as_str();
        let name = |id: &u64| {
            let location = message.location.iter().find(|location| location.id == *id).unwrap();
            let id = location.line[0].function_id;
            text(message.function.iter().find(|function| function.id == id).unwrap().name)
        };
        assert_eq!(message.sample[0].location_id.iter().map(name).collect::<Vec<_>>(), ["work", "main"]);
        assert_eq!(message.sample[0].value, [3, 30]);
        assert_eq!(text(0), "");
        assert_eq!(text(message.sample_type[1].unit), "nanoseconds");
    }
}
