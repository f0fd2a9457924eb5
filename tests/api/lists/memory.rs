//! Memory for clients that read slowly: a chunk of their list, in every encoding.

use super::{MAPS, create};
use pintle_tests::{Protocol, Server, Who, request};

const MAP_COUNT: usize = 120;
/// Size of a ConfigMap's data and of its annotations, in bytes.
const DATA: usize = 600_000;
const ANNOTATIONS: usize = 200_000;
/// Clients per encoding.
const CLIENTS: usize = 2;

#[tokio::test]
async fn slow_clients_hold_only_a_chunk_of_their_list() {
    let server = Server::in_memory();
    let mut connection = server.connect(Who::Admin, Protocol::H2).await;
    if server.resident().is_none() {
        pintle_tests::skip("run on Linux, which reports the memory of a process");
        return;
    }
    for at in 0..MAP_COUNT {
        let data = "d".repeat(DATA);
        let note = "n".repeat(ANNOTATIONS);
        let map = format!(
            r#"{{"metadata":{{"name":"m{at}","annotations":{{"n":"{note}"}}}},"data":{{"k":"{data}"}}}}"#
        );
        create(&mut connection, MAPS, map).await;
    }
    // Loads what all clients share before the first measurement.
    for accept in ["application/json", "application/vnd.kubernetes.protobuf"] {
        assert_eq!(connection.get(MAPS, &[("accept", accept)]).await.status, 200);
    }
    let partial = ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
    let table = ";as=Table;g=meta.k8s.io;v=v1";
    let [json, yaml, protobuf] =
        ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"].map(str::to_owned);
    let forms = [
        (json.clone(), ""),
        (json.clone(), "?pretty=true"),
        (yaml.clone(), ""),
        (protobuf.clone(), ""),
        (format!("{json}{partial}"), ""),
        (format!("{yaml}{partial}"), ""),
        (format!("{protobuf}{partial}"), ""),
        (format!("{json}{table}"), "?includeObject=Object"),
        (format!("{yaml}{table}"), "?includeObject=Object"),
    ];
    let before = server.resident().unwrap() / 1024;
    let mut slow = Vec::new();
    for (accept, query) in forms.iter().flat_map(|form| std::iter::repeat_n(form, CLIENTS)) {
        let mut client = server.connect(Who::Admin, Protocol::H2).await;
        let headers = [("accept", accept.as_str())];
        // The response starts, but its body is not read.
        let response = client.open(request("GET", &format!("{MAPS}{query}"), &headers, "")).await.unwrap();
        assert_eq!(response.status(), 200, "{accept}");
        slow.push((client, response));
    }
    let grown = (server.resident().unwrap() / 1024).saturating_sub(before);
    let list = MAP_COUNT * DATA / (1 << 20);
    println!("{} slow clients of a list of {list} MiB hold {grown} MiB", slow.len());
    // Objects here are far larger than a chunk, and each encoding needs a few copies of one at a time.
    assert!(grown < 3 * list as u64, "{} clients hold {grown} MiB of a list of {list} MiB", slow.len());
    drop(slow);
    server.stop().await;
}
