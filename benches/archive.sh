#!/usr/bin/env bash
# Measures an archiver at the write rate of a cluster, and then history and restores as its archive grows.
#
#     unshare -n benches/archive.sh target/dist
#
# Needs curl, openssl and GNU time. All files are in $TMPDIR.
set -euo pipefail

# shellcheck source=benches/servers.bash
. "$(dirname "$0")/servers.bash"
: "${NODES:=5000}" "${LOAD_SECONDS:=30}" "${REVISIONS:=200000 1000000}"

export PINTLE_ARCHIVE_KEY_FILE=archive.key

metric() { curl -sf http://127.0.0.1:23810/metrics | awk -v name="pintle_archive_$1" '$1 == name { printf "%.3f", $2 }'; }
megabytes() { awk -v name="$2:" '$1 == name { printf "%.0f MB", $2 * 1.024 / 1000 }' "/proc/$1/status"; }
revision() { pintle ctl get / -w json | grep -o '"revision":[0-9]*' | cut -d: -f2; }
timed() { { command time -f "  $1: %e s, peak of the command %M KiB" "${@:2}" >output; } 2>&1; }
is_archived() { [[ $(metric revision | cut -d. -f1) -ge $1 ]]; }

openssl rand -base64 32 >archive.key

pintle storage --data-dir data --disk-reserve-bytes 0 --listen-peer-urls http://127.0.0.1:23800 \
    --listen-client-urls "$ETCDCTL_ENDPOINTS" --advertise-client-urls "$ETCDCTL_ENDPOINTS" &>storage.log &
storage=$!
retry pintle ctl endpoint health

# Before the API server, so that its objects are in the first segment, and in no snapshot.
pintle ctl archive run archive --listen-metrics-urls http://127.0.0.1:23810 &>archiver.log &
archiver=$!
retry is_archived 1

start_apiserver 16443 --archive-url archive --archive-key-file archive.key
apiserver=$!

# The number of Pods only changes the time of the setup, not the rate of writes.
pintle-load cluster --keep --nodes "$NODES" --pods-per-node 3 --seconds "$LOAD_SECONDS" &>load.log &
load=$!
while kill -0 $load 2>/dev/null; do
    echo "$(metric complete_timestamp_seconds) $EPOCHREALTIME $(metric revision)" \
        "$(ticks $archiver) $(($(ticks $apiserver) + $(ticks $storage)))"
    sleep 0.25
done >samples
wait $load

# Only the steady load counts: not the setup before it, nor the end.
awk -v end="$EPOCHREALTIME" -v seconds="$LOAD_SECONDS" -v tick="$(getconf CLK_TCK)" '
    $2 < end - seconds || $2 > end - 2 { next }
    $2 - $1 > lag { lag = $2 - $1 }
    !start { start = $2; complete = $1; revision = $3; own = $4; servers = $5 }
    { split($0, last) }
    END {
        own = (last[4] - own) / tick / (last[2] - start)
        servers = (last[5] - servers) / tick / (last[2] - start)
        printf "%.0f writes a second: longest lag %.1f s\n", (last[3] - revision) / (last[1] - complete), lag
        printf "  archiver %.3f cores, servers %.2f cores: %.1f %%\n", own, servers, 100 * own / servers
    }' samples
echo "  peak of the archiver $(megabytes $archiver VmHWM)"

for size in $REVISIONS; do
    missing=$((size - $(revision)))
    pintle-load requests lease --keep --count $((missing > 0 ? missing : 1)) --clients 128 --namespaces 1 --encoding protobuf &>load.log
    current=$(revision)
    retry is_archived "$current"
    pintle ctl compact "$current" >output
    echo "$current revisions, $(du -sm archive | cut -f1) MiB; peak of the archiver $(megabytes $archiver VmHWM)"

    # The server reads the history. This resets its peak.
    echo 5 >/proc/$apiserver/clear_refs
    before=$(megabytes $apiserver VmRSS)

    busy=$(pintle ctl get /registry/leases/load- --prefix --keys-only --sort-by MODIFY --order DESCEND --limit 1)
    IFS=/ read -r _ _ _ namespace name <<<"$busy"
    timed "history of a busy object" pintle history "lease/$name" -n "$namespace"
    echo "    $(grep -c '(revision ' output) changes"
    timed "history of a quiet object" pintle history namespace/kube-system
    echo "    $(grep -c '(revision ' output) changes"
    echo "  API server $before before, peak $(megabytes $apiserver VmHWM)"

    # The archiver takes its second snapshot after a million revisions, so up to there this replays all of them.
    timed "restore of revision $size" pintle ctl snapshot restore --from archive --to-revision "$size" --data-dir restored
    rm -r restored
done
