//! A protobuf message of any kind is rejected, or decoded to a document that survives encoding. The shortcuts that skip
//! decoding agree with it. The first two bytes select the kind.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_meta::value::to_json;
use pintle_samples::documents::Choices;
use pintle_samples::object::Kind;
use pintle_schema::protobuf::wire::ReverseWriter;
use pintle_schema::protobuf::{self, Envelope};

fuzz_target!(|bytes: &[u8]| {
    let Some((chance, message)) = bytes.split_at_checked(2) else { return };
    let kind = Kind::chosen(&mut Choices(chance));
    let schema = kind.schema();

    // These read stored bytes that nothing has checked yet.
    let _ = Envelope::read(message).map(|envelope| envelope.document(schema));
    protobuf::is_complete(schema, message);
    let mut printed = Vec::new();
    let is_printed = protobuf::print(schema, message, &mut printed).is_some();

    let Ok(document) = protobuf::decode(schema, message) else {
        assert!(!is_printed, "an invalid message is served as {}", printed.escape_ascii());
        return;
    };
    if is_printed {
        assert_eq!(printed.escape_ascii().to_string(), to_json(&document).escape_ascii().to_string());
    }

    // Encoding adds the fields that are always written, so the second round must change nothing.
    let Ok(encoded) = protobuf::encode(schema, &document) else { return };
    let canonical = protobuf::decode(schema, &encoded).expect("encoded messages are valid");
    assert_eq!(protobuf::encode(schema, &canonical).ok(), Some(encoded.clone()));

    let mut updated = ReverseWriter::with_capacity(message.len());
    protobuf::put_with_unknown(schema, message, &encoded, &mut updated);
    let Ok(updated) = updated.finish() else { return };
    let kept = protobuf::decode(schema, &updated).expect("unknown fields leave a message valid");
    assert_eq!(to_json(&kept), to_json(&canonical));
});
