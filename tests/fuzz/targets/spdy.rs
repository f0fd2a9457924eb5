//! Bytes of a SPDY peer are read as frames until the first error. No frame has more data than was sent.
#![no_main]

use bytes::BytesMut;
use futures_util::FutureExt;
use libfuzzer_sys::fuzz_target;
use pintle_transport::{SpdyFrame, SpdyReader};
use std::io;

fuzz_target!(|bytes: &[u8]| {
    let outcome = read_frames(bytes).now_or_never().expect("a slice is always ready");

    if let Err(error) = outcome {
        assert!(matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof), "{error}");
    }
});

async fn read_frames(bytes: &[u8]) -> io::Result<()> {
    let mut reader = SpdyReader::new(bytes);
    while let Some(frame) = reader.next().await? {
        // The reader skips the data of the other streams.
        let SpdyFrame::Data { stream: 1, length, .. } = frame else { continue };

        let mut data = BytesMut::new();
        while reader.data(&mut data, 100).await? > 0 {}
        assert_eq!(data.len(), length);
    }
    Ok(())
}
