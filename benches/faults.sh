#!/usr/bin/env bash
# Measures two API servers on three members: first the highest rate of events, and then the gaps that clients see when the leader is
# killed, or a follower is frozen.
#
#     unshare -n benches/faults.sh target/release
#     unshare -n benches/faults.sh target/release kube-apiserver etcd
#
# `pintle dev` could inject the same faults, but it runs neither kube-apiserver nor etcd, and its relays cost CPU time.
# Needs curl and openssl. All files are in $TMPDIR.
set -euo pipefail

# shellcheck source=benches/servers.bash
. "$(dirname "$0")/servers.bash"
: "${KILLS:=5}"

if (($# > 1)); then
    apiserver_program=("$2")
    storage_program=("${3:?name the program of etcd after that of kube-apiserver}")
fi

ETCDCTL_ENDPOINTS=http://127.0.0.1:23790,http://127.0.0.1:23791,http://127.0.0.1:23792
servers=(--server https://127.0.0.1:16443 --server https://127.0.0.1:16444)

members=()
for number in 0 1 2; do
    start_member "$number"
    members[number]=$!
done
retry pintle ctl endpoint health
start_apiserver 16443
start_apiserver 16444

# The status 3 means that no rate has passed, which is a result.
pintle-load watch --watchers 5000 --find-rate --max-p99 100ms "${servers[@]}" || (($? == 3))

# Prints the numbers of the members whose column IS LEADER has the given value. The last digit of a member's port is its number.
members_by_leadership() {
    pintle ctl endpoint status | awk -F ', ' -v leads="$1" '$9 == leads { print substr($1, length($1)) }'
}

kill_leader() {
    local leader
    leader=$(members_by_leadership true)
    echo "kill the leader" >>faults
    kill -KILL "${members[leader]}"
    wait "${members[leader]}" 2>/dev/null || true
    sleep 3
    start_member "$leader"
    members[leader]=$!
    retry pintle ctl endpoint health
    sleep 3
}

freeze_follower() {
    echo "freeze a follower" >>faults
    kill -STOP "${members[$1]}"
    sleep 20
    kill -CONT "${members[$1]}"
    sleep 5
}

# Each kill takes about 7 s, and each freeze 25 s.
: >faults
pintle-chaos verify --scenarios objects --fault-log faults --duration "$((KILLS * 8 + 60))s" \
    --settle-timeout 10s --json-file result.json "${servers[@]}" &
verifier=$!
sleep 3
for _ in $(seq "$KILLS"); do
    kill_leader
done
# An API server may use only one of the followers, so each of them is frozen in turn.
for follower in $(members_by_leadership false); do
    freeze_follower "$follower"
done

# No controller deletes namespaces here, so the cleanup of the test fails. The test writes its result before the cleanup.
wait $verifier || grep -Eq '"result": ?"passed"' result.json
