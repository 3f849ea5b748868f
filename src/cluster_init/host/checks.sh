# shellcheck shell=sh disable=SC2034,SC2154
# What `install` checks before it changes a host.

check_host() {
    for one in $all_hosts; do
        getent ahostsv4 "$one" > /dev/null || fail "The name $one has no IPv4 address on this host." \
            "Add it to DNS or /etc/hosts. If it is mistyped, run cluster init with a new --out," \
            "or, if the cluster already runs:" \
            "    skylark cluster init --add RIGHT_NAME --replace $one"
    done
    own=$(awk '/32 host LOCAL/ { printf "%s ", address } { address = $2 }' /proc/net/fib_trie)
    found=''
    for one in $all_hosts; do
        for address in $(getent ahostsv4 "$one" | cut -d' ' -f1); do
            if is_among "$address" "$own" || [ "${address%%.*}" = 127 ]; then
                found=$found${found:+ }$one
                break
            fi
        done
    done
    is_among "$host" "$found" ||
        fail "This directory is for $host, but this machine is ${found:-none of $all_hosts}."
    [ "$found" = "$host" ] || fail "These hosts are all this one machine: $found"
}

# A data disk can outlive /etc.
is_ours() { grep -qsxF "$cluster_id $host${added_group:+ $added_group}" "$1/cluster-host"; }

mark_as_ours() {
    echo "$cluster_id $host${added_group:+ $added_group}" > "$work/cluster-host"
    put "$work/cluster-host" "$1/cluster-host" 644
}

installed_value() { read_files "$etc/host.env" | sed -n "s/^$1='\(.*\)'/\1/p"; }

# Sets $is_first and $is_foreign.
check_installed_cluster() {
    is_first=true is_foreign=false
    installed="$(installed_value cluster_id) $(installed_value host) $(installed_value added_group)"
    if [ "$installed" != "$cluster_id $host $added_group" ]; then
        [ -f "$etc/host.env" ] || { [ -d "$etcd_data/member/wal" ] && ! is_ours "$etcd_data"; } || return 0
        is_foreign=true
        $set_aside || fail "This machine belongs to another cluster, or has another name or broker group in this one." \
            "To keep it so, run 'skylark cluster init' with --out DIRECTORY_OF_THE_FIRST_RUN." \
            "To move its data aside and start without it, run this again with --set-aside."
        return
    fi
    is_first=false
    [ "$(installed_value revision)" -le "$revision" ] ||
        fail "This directory is older than what is installed. Copy it from the admin's machine again."
}

check_revision() {
    [ -n "$peer" ] || return 0
    newest=$(within 10 etcd_value /skylark-init/revision) || fail "etcd on $peer no longer answers."
    [ "${newest:-0}" -le "$revision" ] ||
        fail "This directory is older than the cluster. Copy it from the admin's machine again." \
            "If $host was replaced and should return, first run: skylark cluster init --add $host"
}

# A unit's command decides, because sudo's PATH seldom has the tarball's directory.
find_programs() {
    unit_command=$(systemctl show -p ExecStart skylark.service | sed -n 's/.*argv\[\]=\([^;]*\) ;.*/\1/p')
    skylark=${skylark:-${unit_command%% *}}
    skylark=${skylark:-$(command -v skylark || echo /opt/skylark/bin/skylark)}
    { [ -f "$skylark" ] && [ -x "$skylark" ]; } || fail "There is no program $skylark." \
        "Install the package, unpack the tarball into /opt/skylark, or give --skylark PROGRAM."
    [ -z "$unit_command" ] || [ "$unit_command" = "$skylark server -c $conf --data $data" ] ||
        { [ -f "$etc/host.env" ] && [ "$unit_command" = "$skylark broker -c $conf --data $data" ]; } ||
        fail "skylark.service runs: $unit_command" \
            "Move its settings and data, so that it runs: $skylark server -c $conf --data $data"
    skylark=$(readlink -f "$skylark")
    etcd=${skylark%/*/*}/libexec/etcd etcdctl=${skylark%/*/*}/libexec/etcdctl
    [ -x "$etcd" ] || { etcd=$(command -v etcd) && etcdctl=$(command -v etcdctl); } ||
        fail "etcd or etcdctl is missing. Use Skylark's tarball, or: apt install etcd-server etcd-client"
    for program in "$skylark" "$etcd" "$etcdctl"; do
        case $program in /home/* | /root/* | /tmp/* | /var/tmp/* | *[!A-Za-z0-9/._+-]*)
            fail "A service cannot run $program. Move the installation to /opt/skylark." ;;
        esac
    done
    ! "$etcd" --version 2>&1 | grep -Eq '^etcd Version: (2|3\.[0-3])\.' ||
        fail "$etcd is older than 3.4. Skylark's tarball has a current etcd."
}

# check_ports UNIT PORT...: the ports must be free, or belong to the unit's process.
check_ports() {
    pid=$(systemctl show -p MainPID "$1" | cut -d= -f2)
    shift
    for port; do
        sockets=$(read_files /proc/net/tcp /proc/net/tcp6 |
            awk -v port="$(printf ':%04X$' "$port")" '$2 ~ port && $4 == "0A" { print $10 }')
        for socket in $sockets; do
            find "/proc/$pid/fd" -lname "socket:?$socket?" 2> /dev/null | grep -q . ||
                fail "Another program listens on port $port. Stop and disable it, and run this again."
        done
    done
}

check_block() {
    ! grep -Eqs "^[{][[:space:]]*\$|$(printf '\r')." "$conf" ||
        fail "$conf must have lines of KEY=VALUE that end in LF or CRLF."
    ! grep -qs "^$block_start" "$conf" || grep -q "^$block_end" "$conf" ||
        fail "$conf has lost this line, which belongs before your own settings:" "$block_end"
}

# check_configuration DIRECTORY_OF_GROUP_CONF
check_configuration() {
    cp "$here/ca.crt" "$here/host.crt" "$here/host.key" "$work"
    for file in $backup_files; do [ ! -f "$here/$file" ] || cp "$here/$file" "$work"; done
    compose_configuration "$1" | sed "s|=$etc/|=$work/|" | properties disable 'storePath.*' > "$work/skylark.conf"
    findings=$("$skylark" config check "$work/skylark.conf" --data "$work/data" 2>&1) ||
        fail "The server would refuse $conf with the cluster's settings:" \
            "$(echo "$findings" | grep '^wrong' || echo "$findings")"
}
