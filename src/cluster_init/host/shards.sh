# shellcheck shell=sh disable=SC2034,SC2154
# Each shard is a broker with ports and directories of its own.

next_value() { compose_configuration "$etc" | properties value "$1"; }

# Sets $shards, $port_step and $shards_change.
count_shards() {
    shards=$(next_value shards) port_step=$(next_value shardPortStep)
    shards=${shards:-1} port_step=${port_step:-10}
    case $shards$port_step in *[!0-9]*) fail "shards and shardPortStep in $conf must be numbers." ;; esac
    present=$(read_files "$conf" | properties value shards) shards_change=false
    [ "${present:-1}" = "$shards" ] || shards_change=true
}

# shard_ports PORT...: prints these ports of shard 0, and their counterparts of the other shards.
shard_ports() {
    for port; do seq "$port" "$port_step" $((port + (shards - 1) * port_step)); done
}

# broker_addresses HOST...
broker_addresses() {
    for name; do shard_ports 10911 | sed "s/^/$name:/"; done
}

# shard_directories DIRECTORY: prints the other shards' counterparts of a directory of shard 0.
shard_directories() {
    case $1 in "${store%/}"/?*) return 0 ;; esac
    for number in $(seq $((shards - 1))); do echo "${1%/}-shard$number"; done
}

# The server makes the same checks, but only after its old process has stopped.
check_shards() {
    $is_first || for directory in "${store%/}"-shard*; do
        [ -z "$(ls "$directory" 2> /dev/null)" ] || [ "${directory##*-shard}" -lt "$shards" ] 2> /dev/null ||
            fail "With shards=$shards, the server would leave out $directory. Nothing was changed." \
                "Drain and remove that shard, stop skylark, move the directory to another place, and run this again."
    done
    for first in $(log_directories); do
        [ -L "${first%/}" ] || mountpoint -q "$first" || continue
        for directory in $(shard_directories "$first"); do
            [ -d "$directory" ] || fail "$first is on a disk of its own, but a shard would be outside of it." \
                "Mount, link or create $directory, and run this again."
        done
    done
}
