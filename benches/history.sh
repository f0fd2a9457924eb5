#!/usr/bin/env bash
# Measures what the history of the members costs a simulated cluster: CPU time, and disk space for a day.
#
#     unshare -n benches/history.sh target/release
#
# Two runs differ by more than that cost. So one of the two followers keeps history, and the other one is the comparison.
# Needs curl and openssl. All files are in $TMPDIR.
set -euo pipefail

# shellcheck source=benches/servers.bash
. "$(dirname "$0")/servers.bash"
: "${NODES:=1000}" "${LOAD_SECONDS:=120}"

members=()
retentions=(0 0 24h)
for number in 0 1 2; do
    start_member "$number" --history-retention "${retentions[number]}"
    members+=($!)
done
retry pintle ctl endpoint health --cluster
pintle ctl move-leader "$(pintle ctl member list | grep m0 | cut -d, -f1)" >/dev/null

start_apiserver 16443 --etcd-compaction-interval 5m
apiserver=$!

bytes() { du -sB1 "$1" 2>/dev/null | cut -f1; }

pintle-load cluster --keep --nodes "$NODES" --seconds "$LOAD_SECONDS" &>load.log &
load=$!
while kill -0 $load 2>/dev/null; do
    echo "$EPOCHREALTIME $(bytes m2/history) $(ticks "${members[1]}") $(ticks "${members[2]}")" \
        "$(($(ticks $apiserver) + $(ticks "${members[0]}")))"
    sleep 1
done >samples
wait $load

# A new history begins with a snapshot of the full cluster.
pintle ctl --endpoints http://127.0.0.1:23792 defrag --purge-history >/dev/null
retry eval "test -s m2/history/packs/*.segments"

# The samples of the setup and of the end are left out. The default retention keeps 28 hours, with up to 15 regular snapshots.
head -n -3 samples | tail -n $((LOAD_SECONDS * 3 / 4)) | awk -v snapshot="$(bytes m2/history/packs/*.snapshot)" '
    NR == 1 { split($0, first) }
    END {
        for (column = 1; column <= NF; column++) change[column] = $column - first[column]
        cost = 3 * (change[4] - change[3])
        servers = change[5] + 2 * change[3]
        printf "history on three members: %.1f %% of the CPU time of all servers (%d of %d ticks)\n", 100 * cost / servers, cost, servers
        printf "changes: %.2f GiB in 28 hours; a snapshot: %.0f MiB\n", change[2] / change[1] * 28 * 3600 / 2^30, snapshot / 2^20
    }'
