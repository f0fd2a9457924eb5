//! Warnings of volumes whose files have overlapping paths.

use super::COMPARED_MAX;
use pintle_meta::Value;
use pintle_meta::field::go_quote;
use pintle_schema::validation::FieldValue;
use std::fmt;

/// Files of projected sources without `items`: the source, its field with the path, and its name in warnings.
const SINGLE_FILES: [(&str, &str, &str); 5] = [
    ("serviceAccountToken", "path", "ServiceAccountToken"),
    ("clusterTrustBundle", "path", "ClusterTrustBundle"),
    ("podCertificate", "certificateChainPath", "PodCertificate chain"),
    ("podCertificate", "keyPath", "PodCertificate key"),
    ("podCertificate", "credentialBundlePath", "PodCertificate credential bundle"),
];

/// Source of files: `ConfigMap "name"`.
#[derive(Clone, Copy)]
struct Source<'a> {
    kind: &'static str,
    name: Option<&'a str>,
    items: &'a [Value],
}

impl fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name {
            Some(name) => write!(f, "{} {}", self.kind, go_quote(name)),
            None => f.write_str(self.kind),
        }
    }
}

/// Path of a file in a volume, and its source if the volume has several.
#[derive(Clone, Copy)]
struct File<'a> {
    path: &'a str,
    source: Option<Source<'a>>,
}

impl fmt::Display for File<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&go_quote(self.path))?;
        if let Some(source) = self.source {
            write!(f, " ({source})")?;
        }
        Ok(())
    }
}

/// Warnings of overlapping paths.
pub(super) fn warnings_for_overlapping_virtual_paths(volumes: &FieldValue<'_>, warnings: &mut Vec<String>) {
    for volume in volumes.list() {
        for source in sources_with_items(volume, "secretName") {
            let mut files = Vec::new();
            for item in source.items {
                let file = File { path: item.text_at(&["path"]), source: None };
                check_for_overlap(file, &mut files, volume, &source, warnings);
            }
        }

        if let Some(sources) = volume.at(&["projected", "sources"]).and_then(Value::as_list) {
            warn_projected_overlaps(volume, sources, warnings);
        }
    }
}

/// Sources with `items` in a volume, or in a projection. `secret_name` is the field that names a secret there.
fn sources_with_items<'a>(parent: &'a Value, secret_name: &'static str) -> impl Iterator<Item = Source<'a>> {
    let kinds = [
        ("configMap", "ConfigMap", Some("name")),
        ("secret", "Secret", Some(secret_name)),
        ("downwardAPI", "DownwardAPI", None),
    ];

    kinds.into_iter().filter_map(move |(member, kind, name_field)| {
        let source = parent.get(member)?;
        let items = source.get("items")?.as_list()?;
        Some(Source { kind, name: name_field.map(|member| source.text_at(&[member])), items })
    })
}

fn warn_projected_overlaps(volume: &Value, projections: &[Value], warnings: &mut Vec<String>) {
    let source = Source { kind: "Projected", name: None, items: &[] };
    let mut files = Vec::new();
    for projection in projections {
        if projection.is_empty() {
            let name = go_quote(volume.text_at(&["name"]));
            warnings.push(format!("volume {name} (Projected) has no sources provided"));
            continue;
        }

        for file in projected_files(projection) {
            check_for_overlap(file, &mut files, volume, &source, warnings);
        }
    }
}

/// Files of one source of a projected volume.
fn projected_files(projection: &Value) -> Vec<File<'_>> {
    if let Some(source) = sources_with_items(projection, "name").next() {
        let paths = source.items.iter().map(|item| item.text_at(&["path"]));
        return paths.map(|path| File { path, source: Some(source) }).collect();
    }

    let mut files = Vec::new();
    for (member, path, kind) in SINGLE_FILES {
        let Some(source) = projection.get(member) else { continue };
        let name = match member {
            "clusterTrustBundle" => source["name"].as_str().or(source["signerName"].as_str()),
            _ => None,
        };
        files.push(File { path: source.text_at(&[path]), source: Some(Source { kind, name, items: &[] }) });
    }
    files
}

/// Adds a file, and warns about each that overlaps it.
fn check_for_overlap<'a>(
    mut file: File<'a>,
    files: &mut Vec<File<'a>>,
    volume: &Value,
    source: &Source<'_>,
    warnings: &mut Vec<String>,
) {
    file.path = file.path.trim_end_matches('/');
    if file.path.is_empty() || files.len() >= COMPARED_MAX {
        return;
    }

    for other in files.iter().filter(|other| is_in(other.path, file.path) || is_in(file.path, other.path)) {
        let name = go_quote(volume.text_at(&["name"]));
        warnings.push(format!("volume {name} ({source}): overlapping paths: {file} with {other}"));
    }
    files.push(file);
}

/// Whether the path is `directory` or below it.
fn is_in(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn files_of_trust_bundles_and_pod_certificates_can_overlap() {
        let sources = br#"[{"clusterTrustBundle":{"signerName":"a.io/b","path":"p"}},
            {"podCertificate":{"keyPath":"p/k","credentialBundlePath":"b"}},
            {"clusterTrustBundle":{"name":"x","path":"b/x"}}]"#;
        let volume = Value::from([("name", "v".into())]);

        let mut warnings = Vec::new();
        warn_projected_overlaps(&volume, parse(sources).unwrap().items_at(&[]), &mut warnings);
        assert_eq!(
            warnings,
            [
                r#"volume "v" (Projected): overlapping paths: "p/k" (PodCertificate key) with "p" (ClusterTrustBundle "a.io/b")"#,
                r#"volume "v" (Projected): overlapping paths: "b/x" (ClusterTrustBundle "x") with "b" (PodCertificate credential bundle)"#,
            ]
        );
    }
}
