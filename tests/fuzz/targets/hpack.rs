//! Frames of HTTP/2 with header blocks, in pieces whose size is the first byte. They are rejected, or every byte is
//! passed on, and every field that is written again reads the same.
#![no_main]

use libfuzzer_sys::fuzz_target;
use pintle_http2::{Field, Frames, Malformed};

const BLOCK_MAX: usize = 2048;

fuzz_target!(|bytes: &[u8]| {
    let Some((piece @ 1.., sent)) = bytes.split_first() else { return };
    let mut frames = Frames::new(BLOCK_MAX);
    let mut passed = Vec::new();

    for mut piece in sent.chunks(usize::from(*piece)) {
        loop {
            let block = match frames.next_block(&mut piece, &mut passed) {
                Ok(Some(block)) => block,
                Ok(None) => break,
                Err(Malformed) => return,
            };
            passed.extend_from_slice(&block.sent);

            if read_fields(&block.fields).is_err() {
                return;
            }
        }
    }

    passed.extend_from_slice(frames.held());
    assert_eq!(passed, sent);
});

fn read_fields(mut block: &[u8]) -> Result<(), Malformed> {
    while !block.is_empty() {
        let (field, _) = Field::read(&mut block)?;

        let mut written = Vec::new();
        field.write(&mut written);
        assert_eq!(Field::read(&mut written.as_slice()), Ok((field, written.as_slice())));

        if let Field::Literal(_, value, _) = field {
            value.decode()?;
        }
    }
    Ok(())
}
