//! The OpenAPI documents of the served resources. With a thousand CRDs they have hundreds of megabytes, so none is in
//! memory as a whole. A response is assembled while it is sent, from parts that a cache keeps as far as memory allows.
//!
//! ```text
//! documents   which documents exist, and their hashes; nothing is generated for that
//! reader      the order of the members of one document, and their bytes
//! generator   the parts: the built-in resources, the extension servers, and two for each version of a CRD
//! part        encoded paths and definitions
//! merge       what an extension server adds to version 2
//! ```

mod documents;
mod generator;
mod merge;
mod part;
mod reader;
#[cfg(test)]
mod tests;

pub(crate) use documents::FetchedDocument;
pub use documents::{Document, Documents, ExtensionDocuments, Index};
pub use generator::OpenApiGenerator;
pub use part::Encoding;
pub use reader::DocumentReader;
