//! Settings of S3, with a mock on the loopback interface.

use super::Archive;
use pintle_testkit::eventually;
use pintle_tests::Directory;
use pintle_tests::member::start_single;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;

/// Responds to each request as a versioned bucket does to an upload. Returns its URL.
fn versioned_bucket() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    // Ends with the process of the test.
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let mut reader = BufReader::new(&stream);
            let lines = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let lengths =
                lines.filter_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
            let length: usize = lengths.last().unwrap_or_default();
            reader.read_exact(&mut vec![0; length]).unwrap();

            let headers =
                "Connection: close\r\nContent-Length: 0\r\nETag: \"1\"\r\nx-amz-version-id: 3HL4kqtJ";
            write!(stream, "HTTP/1.1 200 OK\r\n{headers}\r\n\r\n").unwrap();
        }
    });
    url
}

fn in_bucket(directory: &Directory, variables: &[(&'static str, &str)]) -> Archive {
    let variables = variables.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
    Archive { url: "s3://bucket/cluster".to_owned(), variables, ..Archive::in_directory(directory) }
}

#[tokio::test]
async fn archiver_says_that_a_versioned_bucket_keeps_expired_files() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let url = versioned_bucket();
    let variables =
        [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret"), ("AWS_ENDPOINT_URL", &url)];

    let archiver = in_bucket(&directory, &variables).start(&plan.clients, &[], directory.path().join("log"));
    eventually!(archiver.log().contains("the bucket has versioning"), "there is no warning").await;
}

/// The file of the token does not exist, so no request can be made whichever server is chosen.
#[tokio::test]
async fn identity_token_is_not_sent_without_tls() {
    let directory = Directory::new();
    let token = directory.path().join("missing").display().to_string();
    let url = versioned_bucket();

    for name in ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"] {
        let variables = [("AWS_WEB_IDENTITY_TOKEN_FILE", &*token), ("AWS_ROLE_ARN", "role"), (name, &url)];
        let archive = in_bucket(&directory, &variables);
        archive.ctl(&["archive", "status", &archive.url]).await.assert_failure("would be sent without TLS");
    }
}
