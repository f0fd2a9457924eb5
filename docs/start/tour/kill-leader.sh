# Kills the storage member that is the Raft leader. It needs the variables of env.sh.
# shellcheck shell=sh
set -eu

# The first column is the address of a member, and the ninth says whether it leads.
address=$(pintle ctl endpoint status | awk -F ', ' '$9 == "true" { print $1; exit }')
if [ -z "$address" ]; then
    echo "no member reports that it is the leader; try again in a second" >&2
    exit 1
fi

# dev.log has a table of the processes, and a line with the new PID for each restart.
name=$(awk -v address="$address" '$3 == address { print $1 }' dev.log)
pid=$(awk -v name="$name" '
    $1 == name && $3 ~ /^https:/ { pid = $2 }
    $1 == name && /was restarted with PID/ { pid = $NF }
    END { print pid }' dev.log)

kill -9 "$pid"
echo "killed the leader, $name"
