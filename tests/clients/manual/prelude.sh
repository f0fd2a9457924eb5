# shellcheck shell=bash
# Prepares the shell in which a page runs. The shell starts in the repository, and HOME is an empty directory.

set -o pipefail
REPOSITORY=$PWD
for variable in TOFU TRAEFIK; do
    if [ -n "${!variable-}" ]; then
        ln -s "$(realpath "${!variable}")" "$HOME/bin/${variable,,}"
    fi
done
PATH=$PATH${KUBERNETES_SERVER_BIN:+:$KUBERNETES_SERVER_BIN}
cd || return
ln -s "$REPOSITORY/docs" docs

# No command may reach the clusters or the archives of the person who runs the tests.
unset "${!ETCD@}" "${!AWS_@}" "${!KUBERNETES_SERVICE_@}" "${!PINTLE_ARCHIVE@}" "${!TF_@}"
export KUBECONFIG=$HOME/.pintle/kubeconfig
# A busy machine can exceed the default timeouts of `pintle ctl`.
export ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s

# Repeats a command until it succeeds.
retry() {
    local deadline=$((SECONDS + 120))
    until "$@" >attempt.log 2>&1; do
        if [ "$SECONDS" -gt "$deadline" ]; then
            tail --lines 20 -- *.log
            return 1
        fi
        sleep 0.2
    done
    cat attempt.log
}

# Succeeds if the output of a command has a line that matches: prints PATTERN COMMAND...
prints() {
    "${@:2}" >printed 2>&1
    cat printed
    grep --quiet --extended-regexp -- "$1" printed
}

# Runs a server in place of a second terminal, with its output in NAME.log: start NAME COMMAND...
start() {
    stop "$1" || return
    : >"$1.log"
    env "${@:2}" >>"$1.log" 2>&1 &
    echo $! >"$1.pid"
}

# Stops that server if it runs, and returns its exit status: stop NAME [SIGNAL]
stop() {
    [ -e "$1.pid" ] || return 0
    local pid
    pid=$(cat "$1.pid")
    rm "$1.pid"
    kill -s "${2-TERM}" "$pid" && wait "$pid"
}

# Waits until the log of a server has a text. Fails if the server exits first: wait_for_log NAME TEXT
wait_for_log() {
    until grep --quiet -- "$2" "$1.log"; do
        kill -0 "$(cat "$1.pid")" || break
        sleep 0.1
    done
    cat "$1.log"
    grep --quiet -- "$2" "$1.log"
}

# Starts `pintle dev` in place of the one that runs. It listens on a free port, unless DEV_PORT is set.
dev() {
    local port=("--port=${DEV_PORT-0}")
    if [[ $* == *--port* ]]; then
        port=()
    fi
    start dev pintle dev "${port[@]}" "$@" && wait_for_log dev '^export KUBECONFIG='
}

# The commands that run until Ctrl-C return once they have started.
pintle() {
    case $* in
    'dev '[a-z]*) command pintle "$@" ;;
    dev*) dev "${@:2}" ;;
    # The dots stand for the flags that every server needs.
    'apiserver ... '*) dev -- "${@:3}" ;;
    storage*) start "storage-${MEMBER-a}" pintle "$@" ;;
    'ctl archive run'*) start archiver pintle "$@" ;;
    *) command pintle "$@" ;;
    esac
}

# Starts a member of the manual's storage cluster: member NAME NUMBER [FLAG...]
# CLIENT_PORT and PEER_PORT are like `:2379`.
member() {
    local client=http://127.0.0.$2$CLIENT_PORT peer=http://127.0.0.$2$PEER_PORT
    MEMBER=$1 pintle storage --name "$1" --data-dir "data-$1" \
        --listen-client-urls "$client" --advertise-client-urls "$client" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" "${@:3}"
}

# Starts one of the three members with which that cluster begins: founder NAME NUMBER [FLAG...]
founder() {
    member "$@" --initial-cluster "a=http://127.0.0.1$PEER_PORT,b=http://127.0.0.2$PEER_PORT,c=http://127.0.0.3$PEER_PORT"
}

# Waits until the member with this number has a quorum, and has published its client URL. It does that a moment later.
healthy() {
    local url=http://127.0.0.$1$CLIENT_PORT
    retry pintle ctl --endpoints "$url" endpoint health && retry prints "$url" pintle ctl --endpoints "$url" member list
}

# Prints the ID of the member with this number, or of the only member.
member_id() {
    pintle ctl member list | grep -- "${1:+127.0.0.$1}" | cut -d , -f 1
}

# Creates the namespace `shop` with the Deployment `web`.
shop() {
    kubectl create namespace shop && kubectl apply --namespace shop --filename docs/start/tour/deployment.yaml
}
