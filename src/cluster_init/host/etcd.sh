# shellcheck shell=sh disable=SC2034,SC2154
# etcd's members and access control. No password appears on a command line.

# During a take-in, the files that all hosts need. $files_key/HOST has those that a host can read.
files_key=/skylark-init/files

# etcd_as USER:PASSWORD ARGUMENT...: asks the member on $peer, or else this host's.
etcd_as() (
    [ -z "$1" ] || export ETCDCTL_USER="$1"
    shift
    unset ETCDCTL_API
    export ETCDCTL_ENDPOINTS="https://${asked:-${peer:-$host}}:2479" NO_PROXY='*' \
        ETCDCTL_CACERT="$here/ca.crt" ETCDCTL_CERT="$here/host.crt" ETCDCTL_KEY="$here/host.key"
    exec "$etcdctl" "$@"
)

on_own_member() (asked=$host && "$@")
etcd_root() { etcd_as "root:$etcd_root_password" "$@"; }
etcd_value() { etcd_root get --print-value-only "$1" 2> /dev/null; }
etcd_has_majority() { etcd_value /skylark > /dev/null; }
etcd_needs_login() { etcd_as '' get /skylark 2>&1 | grep -Eq 'user name is empty|permission denied'; }
etcd_has_record() { etcd_root get --prefix /skylark/ 2> /dev/null | grep -aEq "$1"; }
# A replica with data writes the second form into an etcd that lacks its group.
group_exists() { etcd_has_record '"epoch"|^[{]"lost":'; }
group_is_lost() { etcd_has_record '^[{]"lost":'; }
has_group_settings() { [ -n "$(etcd_value /skylark-init/settings)" ]; }

# Only all hosts together found a group: an absent one may have the data of an earlier group.
servers_may_start() {
    etcd_has_majority || return 1
    group_exists && return
    listed=$(etcd_root member list 2> /dev/null) || return 1
    for one in $hosts; do
        echo "$listed" | grep -qF "https://$one:2479" || return 1
    done
}

etcd_ensure() {
    reply=$(etcd_root "$@" 2>&1) && return
    case $reply in *'already exists'*) return 0 ;; esac
    echo "$reply" >&2
    return 1
}

# Several hosts may do this at once. Until then, only the hosts' certificates give access.
enable_etcd_logins() {
    etcd_needs_login && return
    echo "$etcd_root_password" | etcd_ensure user add root --interactive=false &&
        echo "$etcd_password" | etcd_ensure user add skylark --interactive=false &&
        etcd_ensure role add root && etcd_ensure user grant-role root root &&
        etcd_ensure role add skylark && etcd_ensure user grant-role skylark skylark &&
        etcd_ensure role grant-permission skylark --prefix readwrite /skylark/ &&
        etcd_ensure auth enable && etcd_needs_login
}

# Sets $peer to another host that answers, and $members to its list. Both are empty without one.
find_peer() {
    for peer in $hosts; do
        [ "$peer" != "$host" ] || continue
        # A member without a majority could give an outdated list.
        etcd_root --command-timeout 3s get /skylark > /dev/null 2>&1 &&
            members=$(etcd_root member list) && return
    done
    peer='' members=''
}

# member_field HOST NUMBER: 1 is the id, 3 the name, and 5 the client URL, which a first start sets.
member_field() {
    echo "$members" | awk -F ', ' -v url="https://$1:2480" -v at="$2" '$4 == url { print $at }'
}

try_member_change() { reply=$(etcd_root member "$@" 2>&1); }

# etcd refuses a change that would cost its majority, and any for 5 s after a member has connected.
change_member() {
    within 30 try_member_change "$@" || fail "etcd refuses 'member $*': $reply" \
        "Start or install the other hosts, and run this again." \
        "If one is lost, use: skylark cluster init --add NEW --replace LOST"
    members=$(etcd_root member list)
}

remove_member() {
    member=$(member_field "$1" 1)
    [ -z "$member" ] || change_member remove "$member"
}

# write_etcd_start STATE HOSTS: etcd uses these values only while it has no data.
write_etcd_start() {
    list=''
    for one in $2; do list=$list${list:+,}$one=https://$one:2480; done
    printf 'ETCD_INITIAL_CLUSTER_STATE=%s\nETCD_INITIAL_CLUSTER=%s\n' "$1" "$list" > "$work/etcd.env"
    [ "$(uname -m)" != aarch64 ] || echo ETCD_UNSUPPORTED_ARCH=arm64 >> "$work/etcd.env"
    put "$work/etcd.env" "$etc/etcd.env" 600
}

reset_member() {
    systemctl stop skylark-etcd
    move_aside "$etcd_data/member"
}

# The hosts that are left have no majority, so their etcd would never answer again.
leave_old_etcd() {
    [ -z "$peer" ] || ! group_exists ||
        fail "The etcd on $peer has this cluster's records. Run this without --new-etcd."
    stop_units skylark skylark-join skylark-etcd
    move_aside "$etcd_data/member"
    rm -f "$etc/joined"
}

# A rebuilt founder that reached no other host has started empty under its old id.
has_stale_id() {
    [ ! -e "$etc/joined" ] && [ -n "$(member_field "$host" 5)" ] && systemctl start skylark-etcd &&
        ! within 15 on_own_member etcd_has_majority
}

# A member that has lost its data, or was removed, needs a new id.
enter_etcd() {
    for one in $retired; do remove_member "$one"; done
    [ -z "$peer" ] || [ -n "$(member_field "$host" 1)" ] || reset_member
    if [ -d "$etcd_data/member/wal" ]; then
        [ -f "$etc/etcd.env" ] || write_etcd_start existing "$hosts"
        has_stale_id || return 0
        reset_member
    fi
    [ -z "$(member_field "$host" 5)" ] || remove_member "$host"
    if is_among "$host" "$founders" && { [ -z "$peer" ] || [ -n "$(member_field "$host" 3)" ]; }; then
        write_etcd_start new "$founders"
        return
    fi
    [ -n "$(member_field "$host" 1)" ] || change_member add "$host" --peer-urls "https://$host:2480"
    write_etcd_start existing "$(echo "$members" | sed 's|.*https://\([^:]*\):2480.*|\1|')"
}

start_etcd() {
    [ -z "$peer" ] || within 10 etcd_ensure put /skylark-init/revision "$revision"
    enter_etcd
    systemctl start skylark-etcd
}
