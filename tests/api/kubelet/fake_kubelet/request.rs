//! Request to a kubelet, read from its URL.

use http::Uri;

/// Segments of the path, and query parameters.
#[derive(Clone, Debug)]
pub(crate) struct KubeletRequest {
    path: Vec<String>,
    query: Vec<(String, String)>,
}

impl KubeletRequest {
    pub(crate) fn read(uri: &Uri) -> KubeletRequest {
        let path = uri.path().split('/').skip(1).map(str::to_owned).collect();
        let pairs = uri.query().unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
        let query = pairs.map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decoded(name), decoded(value))
        });
        KubeletRequest { path, query: query.collect() }
    }

    /// Operation, such as `exec`.
    pub(crate) fn operation(&self) -> &str {
        &self.path[0]
    }

    /// Container name; "" when the path has none.
    pub(crate) fn container(&self) -> &str {
        self.path.get(3).map_or("", String::as_str)
    }

    pub(crate) fn all(&self, name: &str) -> Vec<String> {
        self.query.iter().filter(|(key, _)| key == name).map(|(_, value)| value.clone()).collect()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        !self.all(name).is_empty()
    }
}

fn decoded(text: &str) -> String {
    let mut bytes = text.bytes();
    let mut decoded_bytes = Vec::new();
    while let Some(byte) = bytes.next() {
        decoded_bytes.push(match byte {
            b'+' => b' ',
            b'%' => {
                let digits = [bytes.next().unwrap(), bytes.next().unwrap()];
                u8::from_str_radix(std::str::from_utf8(&digits).unwrap(), 16).unwrap()
            }
            other => other,
        });
    }
    String::from_utf8(decoded_bytes).unwrap()
}
