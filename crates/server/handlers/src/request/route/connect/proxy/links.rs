//! Rewrites absolute links in proxied HTML pages, which would lead out of the proxy, while the page is
//! streamed.

use bytes::Bytes;
use flate2::write::MultiGzDecoder;
use http::header::{self, HeaderMap};
use http_body::{Frame, SizeHint};
use lol_html::send::{Element, HtmlRewriter, Settings};
use lol_html::{MemorySettings, element};
use parking_lot::Mutex;
use pintle_transport::{Body, BodyError};
use std::io::{self, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// Maximum size of a buffered tag, in bytes. Tags may contain images.
const TAG_MAX: usize = 32 * 1024 * 1024;
/// Number of bytes that are processed before output is sent. Decompressed, they can be a thousand times as
/// many.
const PIECE: usize = 4 * 1024;

/// Attributes with links, and the tags that have them.
const LINKS: [(&str, &[&str]); 14] = [
    ("href", &["a", "area", "base", "link"]),
    ("src", &["audio", "embed", "frame", "iframe", "img", "input", "script", "source", "video"]),
    ("action", &["form"]),
    ("formaction", &["button", "input"]),
    ("poster", &["video"]),
    ("cite", &["blockquote", "del", "ins", "q"]),
    ("data", &["object"]),
    ("codebase", &["applet", "object"]),
    ("classid", &["object"]),
    ("usemap", &["img", "input", "object"]),
    ("longdesc", &["frame", "iframe", "img"]),
    ("background", &["body"]),
    ("manifest", &["html"]),
    ("profile", &["head"]),
];

/// Encodings in which a page can be rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ContentEncoding {
    None,
    Gzip,
}

/// Returns the content encoding of a response, if it is an HTML page that can be rewritten.
pub(super) fn page_encoding(headers: &HeaderMap) -> Option<ContentEncoding> {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let is_page = text(header::CONTENT_TYPE).split(';').next().is_some_and(|ty| ty.trim() == "text/html");
    if !is_page {
        return None;
    }

    match text(header::CONTENT_ENCODING) {
        "" => Some(ContentEncoding::None),
        "gzip" => Some(ContentEncoding::Gzip),
        _ => None,
    }
}

/// Returns the decompressed page with each link replaced by the result of `rewrite`.
pub(super) fn rewrite_page(
    body: Body,
    encoding: ContentEncoding,
    rewrite: impl Fn(&str) -> String + Send + 'static,
) -> Body {
    let out = Arc::new(Mutex::new(Vec::new()));
    let sink = Sink(Arc::clone(&out));

    let settings = Settings::new_send()
        .with_strict(false)
        .with_memory_settings(MemorySettings::new().with_max_allowed_memory_usage(TAG_MAX))
        .append_element_content_handler(element!("*", move |element: &mut Element<'_, '_>| {
            let tag = element.tag_name();
            for (attribute, _) in LINKS.iter().filter(|(_, tags)| tags.contains(&tag.as_str())) {
                let Some(link) = element.get_attribute(attribute) else { continue };
                let rewritten = rewrite(&link);
                if rewritten != link {
                    element.set_attribute(attribute, &rewritten)?;
                }
            }
            Ok(())
        }));

    let page = Page(Some(Box::new(HtmlRewriter::new(settings, sink))));
    let writer = match encoding {
        ContentEncoding::None => Writer::Plain(page),
        ContentEncoding::Gzip => Writer::Gzip(Box::new(MultiGzDecoder::new(page))),
    };
    Body::streamed(RewrittenBody { body, unread: Bytes::new(), writer: Some(writer), out })
}

/// Output buffer of the rewriter.
struct Sink(Arc<Mutex<Vec<u8>>>);

impl lol_html::OutputSink for Sink {
    fn handle_chunk(&mut self, chunk: &[u8]) {
        self.0.lock().extend_from_slice(chunk);
    }
}

/// Writer that passes a page to the rewriter.
struct Page(Option<Box<HtmlRewriter<'static, Sink>>>);

impl Write for Page {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(page) = &mut self.0 {
            page.write(bytes).map_err(|error| io::Error::other(error.to_string()))?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Page {
    fn end(mut self) -> io::Result<()> {
        let Some(page) = self.0.take() else { return Ok(()) };
        page.end().map_err(|error| io::Error::other(error.to_string()))
    }
}

enum Writer {
    Plain(Page),
    Gzip(Box<MultiGzDecoder<Page>>),
}

impl Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Writer::Plain(page) => page.write_all(bytes),
            Writer::Gzip(page) => page.write_all(bytes),
        }
    }

    fn end(self) -> io::Result<()> {
        match self {
            Writer::Plain(page) => page.end(),
            Writer::Gzip(page) => page.finish()?.end(),
        }
    }
}

/// Response body with rewritten links.
struct RewrittenBody {
    body: Body,
    /// Received and unprocessed data.
    unread: Bytes,
    /// `None` after the end of the page.
    writer: Option<Writer>,
    out: Arc<Mutex<Vec<u8>>>,
}

impl http_body::Body for RewrittenBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let broken = |error: io::Error| BodyError(error.to_string());
        loop {
            if self.writer.is_none() {
                return Poll::Ready(None);
            }

            if self.unread.is_empty() {
                match ready!(Pin::new(&mut self.body).poll_frame(cx)?) {
                    Some(frame) => self.unread = frame.into_data().unwrap_or_default(),
                    None => {
                        if let Some(writer) = self.writer.take() {
                            writer.end().map_err(broken)?;
                        }
                    }
                }
            }

            let size = self.unread.len().min(PIECE);
            let piece = self.unread.split_to(size);
            if !piece.is_empty()
                && let Some(writer) = &mut self.writer
            {
                writer.write(&piece).map_err(broken)?;
            }

            let done = std::mem::take(&mut *self.out.lock());
            if !done.is_empty() {
                return Poll::Ready(Some(Ok(Frame::data(done.into()))));
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.writer.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use http::HeaderValue;
    use http_body_util::BodyExt;
    use pintle_transport::response::whole;

    const PAGE: &str = "<html><a href='/x'>/x</a><img src=\"/y?a&amp;b\" alt=\"/z\"><p href='/x'></html>";
    const REWRITTEN: &str =
        "<html><a href=\"/proxy/x\">/x</a><img src=\"/proxy/y?a&amp;b\" alt=\"/z\"><p href='/x'></html>";

    async fn read(body: Vec<u8>, encoding: ContentEncoding) -> String {
        let page = rewrite_page(whole(body), encoding, |link| format!("/proxy{link}"));
        String::from_utf8(page.collect().await.unwrap().to_bytes().to_vec()).unwrap()
    }

    #[tokio::test]
    async fn only_links_are_rewritten() {
        assert_eq!(read(PAGE.into(), ContentEncoding::None).await, REWRITTEN);

        let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
        compressed.write_all(PAGE.as_bytes()).unwrap();
        assert_eq!(read(compressed.finish().unwrap(), ContentEncoding::Gzip).await, REWRITTEN);
    }

    #[tokio::test]
    async fn decompressed_page_is_streamed_in_pieces() {
        let mut compressed = GzEncoder::new(Vec::new(), Compression::best());
        compressed.write_all(&vec![b' '; 32 << 20]).unwrap();
        let mut page =
            rewrite_page(whole(compressed.finish().unwrap()), ContentEncoding::Gzip, str::to_owned);

        let mut size = 0;
        while let Some(frame) = page.frame().await {
            let piece = frame.unwrap().into_data().unwrap().len();
            assert!(piece <= 5 << 20, "{piece}");
            size += piece;
        }
        assert_eq!(size, 32 << 20);
    }

    #[test]
    fn pages_with_unknown_encoding_are_not_rewritten() {
        let mut headers = HeaderMap::new();
        assert_eq!(page_encoding(&headers), None);

        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
        assert_eq!(page_encoding(&headers), Some(ContentEncoding::None));

        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("br"));
        assert_eq!(page_encoding(&headers), None);
    }
}
