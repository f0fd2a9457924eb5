//! Memory for clients that read slowly: a chunk of their list, in every encoding.

use crate::fixtures::CONFIG_MAPS;
use pintle_tests::{Identity, Protocol, Server, request};
use serde_json::json;

const MAP_COUNT: usize = 120;
/// Size of a ConfigMap's data and of its annotations, in bytes.
const DATA: usize = 600_000;
const ANNOTATIONS: usize = 200_000;
/// Clients per encoding.
const CLIENTS: usize = 2;

mod long {
    use super::*;

    #[tokio::test]
    async fn slow_clients_hold_only_a_chunk_of_their_list() {
        let (server, mut connection) = Server::in_memory().with_admin().await;
        if server.resident().is_none() {
            pintle_tests::skip("run on Linux, which reports the memory of a process");
            return;
        }

        for index in 0..MAP_COUNT {
            let metadata =
                json!({"name": format!("m{index}"), "annotations": {"n": "n".repeat(ANNOTATIONS)}});
            connection
                .create(CONFIG_MAPS, &json!({"metadata": metadata, "data": {"k": "d".repeat(DATA)}}))
                .await;
        }
        // Loads what all clients share before the first measurement.
        for accept in ["application/json", "application/vnd.kubernetes.protobuf"] {
            assert_eq!(connection.get(CONFIG_MAPS, &[("accept", accept)]).await.status, 200);
        }

        let partial = ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
        let table = ";as=Table;g=meta.k8s.io;v=v1";
        let [json, yaml, protobuf] =
            ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"]
                .map(str::to_owned);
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
            let mut client = server.connect(Identity::Admin, Protocol::H2).await;
            let headers = [("accept", accept.as_str())];
            // The response starts, but its body is not read.
            let response =
                client.open(request("GET", &format!("{CONFIG_MAPS}{query}"), &headers, "")).await.unwrap();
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
}
