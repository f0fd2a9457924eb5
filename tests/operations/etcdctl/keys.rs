//! Keys (put, get, del, txn, compaction), users and snapshots.

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn key_commands_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    for line in [
        "put a 1",
        "put a 2 --prev-kv",
        "put a 3 --prev-kv -w json",
        "put b 1 -w fields",
        "put a/b x",
        "put a/c y -w json",
        "put empty ~",
        "put a --ignore-value",
        "put a 4 --ignore-value",
        "put nobody --ignore-value",
        "put a 4 --ignore-lease",
        "put a 4 --lease=77",
        "put a 4 --ignore-lease --lease=77",
        "get a",
        "get nobody",
        "get a -w json",
        "get a -w fields",
        "get a -w simple",
        "get a -w table",
        "get a -w protobuf --print-value-only",
        "get a --print-value-only",
        "get a --hex",
        "get a b",
        "get a z",
        "get a --prefix",
        "get a/ --prefix --keys-only",
        "get a --prefix --count-only",
        "get a --prefix --count-only -w fields",
        "get a --prefix -w json",
        "get b --from-key",
        "get --prefix ~ --limit=2",
        "get --prefix a --limit=1 -w json",
        "get a --rev=2",
        "get a --rev=3 -w json",
        "get a --rev=1",
        "get a --rev=9999",
        "get a --rev=-3",
        "get a --prefix --order=DESCEND",
        "get a --prefix --order=ASCEND --sort-by=VALUE",
        "get a --prefix --order=DESCEND --sort-by=MODIFY",
        "get a --prefix --order=DESCEND --sort-by=CREATE",
        "get a --prefix --order=ASCEND --sort-by=VERSION",
        "get a --prefix --sort-by=KEY",
        "get a --prefix --order=UPWARDS",
        "get a --consistency=s",
        "get a --consistency=l -w json",
        "get a --consistency=x",
        "get a --prefix --from-key",
        "get",
        "get a b c",
        "del nobody",
        "del a/b --prev-kv",
        "del a/c -w json",
        "del b --prev-kv -w fields",
        "put d1 1",
        "put d2 2",
        "put d3 3",
        "put d4 4",
        "del d1 d2",
        "del d --prefix --prev-kv -w json",
        "put z 26",
        "del y --from-key --prev-kv",
        "del",
        "get ~ --from-key",
    ] {
        both.run(line).await;
    }

    both.run_with_input("put piped", "what came in\n").await;
    both.run("get piped").await;
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    both.run("put k 1").await;
    for input in [
        "value(\"k\") = \"1\"\n\nput k 2\nget k\nput other 1\n\nput failed 1\n\n",
        "value(\"k\") = \"1\"\n\nput k 3\n\nget k\ndel other --prev-kv\nget nobody\n\n",
        "mod(\"k\") > \"1\"\nversion(\"k\") = \"2\"\ncreate(\"k\") < \"100\"\n\nget k --rev=2\n\n\n",
        "create(\"new\") = \"0\"\n\nput new 1\n\n\n",
        "\nput x 1\nput y 2\nget x --prefix\n\n\n",
        "\nput x 1\nput x 2\n\n\n",
        "\nput x 1\ndel x\n\n\n",
        "\ndel x\nput x 1\n\n\n",
        "\nget x --rev=9999\n\n\n",
        "\nput x 1 --lease=77\n\n\n",
    ] {
        both.run_with_input("txn", input).await;
        both.run_with_input("txn -w json", input).await;
    }

    // etcd accepts 128 operations in a transaction.
    for count in [129, 128] {
        let puts: String = (0..count).map(|number| format!("put many{number} x\n")).collect();
        both.run_with_input("txn", &format!("\n{puts}\n\n")).await;
    }
    both.run("get many --prefix --count-only -w fields").await;
    both.run_with_input("put large", &"x".repeat((1536 << 10) + 1)).await;
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compactions_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    for number in 0..10 {
        both.run(&format!("put k {number}")).await;
    }

    for line in [
        "compaction 5",
        "compaction 5",
        "compaction 4",
        "compaction 9999",
        "compaction x",
        "compaction 7 --physical=true",
        "compaction 8 -w json",
        "get k --rev=7",
        "get k --rev=8",
        "get k",
        "watch k --rev=3",
        "endpoint hashkv -w json",
        "endpoint hashkv --rev=9 -w fields",
        "endpoint hashkv --rev=2",
        "endpoint hashkv --rev=9999",
    ] {
        both.run(line).await;
    }
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn user_and_role_commands_match_etcd() {
    let Some(mut both) = super::both().await else { return };
    for line in [
        "user list",
        "user list -w json",
        "role list",
        "user get nobody",
        "user delete nobody",
        "user grant-role nobody nothing",
        "user revoke-role nobody nothing",
        "role get nothing",
        "role delete nothing",
        "role grant-permission nothing read k",
        "auth enable",
        "auth disable",
        // Without authentication, a client with a user name continues without it.
        "get k --user=root:secret",
    ] {
        both.run(line).await;
    }
    both.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snapshot_save_matches_etcd() {
    let Some(mut both) = super::both().await else { return };
    both.run("put k v").await;
    both.run("snapshot save {directory}/backup.db").await;
    both.run("snapshot save /nowhere/backup.db").await;
    both.end();
}
