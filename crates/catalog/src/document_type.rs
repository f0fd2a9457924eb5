//! Types of documents by the `apiVersion` and `kind` in them.

use crate::{catalog, catalog_of};
use pintle_meta::{GroupVersion, KubernetesVersion};
use pintle_schema::Struct;
use std::sync::{Arc, LazyLock};

/// Type of a document in a server of this version. The types of Status, tables, partial metadata and discovery belong
/// to every group. Documents of core discovery have no `apiVersion`.
pub fn document_type(api_version: &str, kind: &str, version: KubernetesVersion) -> Option<Arc<Struct>> {
    let group_version = match api_version {
        "" | "meta.k8s.io/v1" => GroupVersion::new("", "v1"),
        "meta.k8s.io/v1beta1" if kind == "PartialObjectMetadataList" => {
            return Some(Arc::clone(&PARTIAL_LIST_V1BETA1));
        }
        "meta.k8s.io/v1beta1" => GroupVersion::new("", "v1"),
        other => GroupVersion::parse(other).ok()?,
    };
    catalog_of(version).kind(&group_version.with_kind(kind)).cloned()
}

/// In v1beta1, the two fields of PartialObjectMetadataList have each other's numbers.
static PARTIAL_LIST_V1BETA1: LazyLock<Arc<Struct>> = LazyLock::new(|| {
    let kind = GroupVersion::new("", "v1").with_kind("PartialObjectMetadataList");
    let list = catalog().kind(&kind).expect("the catalog has the types that every group shares");

    let mut fields = list.fields().to_vec();
    for field in &mut fields {
        field.number = match field.number {
            1 => 2,
            2 => 1,
            other => other,
        };
    }

    let go_type = "v1beta1.PartialObjectMetadataList";
    let name = "PartialObjectMetadataList";
    let beta = Struct::new(name, go_type, format!("io.k8s.apimachinery.pkg.apis.meta.{go_type}"), false);
    beta.lay_out(fields, Vec::new());
    Arc::new(beta)
});
