# shellcheck shell=sh disable=SC2034,SC2154
# etcd's members and access control. No password appears on a command line.

# During a take-in, the files that all hosts need. $files_key/HOST has those that a host can read.
files_key=/skylark-init/files
# $installed_key/HOST names the added group for which a host is installed.
installed_key=/skylark-init/installed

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

# list_groups PATTERN: prints CLUSTER/GROUP for each failover group whose record matches.
list_groups() {
    etcd_root get --prefix /skylark/ 2> /dev/null | grep -aE -B1 "$1" |
        sed -n 's|^/skylark/\([^/]*/[^/.][^/]*\)$|\1|p'
}

# etcd_has_record PATTERN ADDED_GROUP: '' stands for the first group, which a take-in gives any name.
# Any shard stands for its group.
etcd_has_record() {
    for record in $(list_groups "$1"); do
        is_among "${record#*/}" "$added_groups" || record=${record%-shard[0-9]*}
        is_among "${record#*/}" "$added_groups" || record=/
        [ "${record#*/}" != "$2" ] || return 0
    done
    return 1
}

# A replica with data writes the second form into an etcd that lacks its group.
any_record='"epoch"|^[{]"lost":'
any_group_exists() { [ -n "$(list_groups "$any_record")" ]; }
group_exists() { etcd_has_record "$any_record" "$added_group"; }
group_is_lost() { etcd_has_record '^[{]"lost":' "$added_group"; }
has_group_settings() { [ -n "$(etcd_value /skylark-init/settings)" ]; }

# The first group comes first, because it creates the cluster's users.
added_group_may_start() {
    etcd_has_record "$any_record" '' || return 1
    for one in $replicas; do
        [ "$(etcd_value "$installed_key/$one")" = "$added_group" ] || return 1
    done
}

# Only all hosts together found a group: an absent one may have the data of an earlier group.
servers_may_start() {
    etcd_has_majority || return 1
    group_exists && return
    [ -z "$added_group" ] || { added_group_may_start; return; }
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

# member_field HOST NUMBER: 1 is the id, 3 the name, 5 the client URL, which a first start sets,
# and 6 whether it is a learner.
member_field() {
    echo "$members" | awk -F ', ' -v url="https://$1:2480" -v at="$2" '$4 == url { print $at }'
}

# A change can take effect although its reply times out. The next attempt then finds it done.
try_member_change() {
    reply=$(etcd_root member "$@" 2>&1) && return
    case $1:$reply in remove:*'member not found'* | add:*'URLs already exists'*) return 0 ;; esac
    return 1
}

try_member_list() { listed=$(etcd_root member list 2> /dev/null) && members=$listed; }

# etcd refuses a change that would cost its majority, and any for 5 s after a member has connected.
change_member() {
    within 30 try_member_change "$@" || fail "etcd refuses 'member $*': $reply" \
        "Start or install the other hosts, and run this again." \
        "If one is lost, use: skylark cluster init --add NEW --replace LOST"
    # If the removed member was the leader, the others first elect a new one.
    within 30 try_member_list || fail "etcd no longer answers after 'member $*'. Run this again."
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

is_learner() { [ "$(member_field "$host" 6)" = true ]; }
has_member_data() { [ -d "$etcd_data/member/wal" ]; }

# A founder is in etcd's first list of members, and keeps that id until it has started once.
is_awaited_founder() {
    is_among "$host" "$founders" &&
        { [ -z "$peer" ] || { [ -n "$(member_field "$host" 3)" ] && ! is_learner; }; }
}

needs_new_member() {
    [ -n "$peer" ] || return 1
    if [ -n "$(member_field "$host" 5)" ]; then
        ! has_member_data || $is_foreign
    else
        ! is_awaited_founder
    fi
}

# A founder without a majority answers only on its peer port, which etcdctl cannot ask.
minor_version_on() {
    if [ -n "$peer" ]; then
        (asked=$1 && etcd_root --command-timeout 3s endpoint status) | cut -d , -f 3
    elif command -v curl > /dev/null; then
        curl -q -s --http1.1 -m 3 --noproxy '*' --cacert "$here/ca.crt" --cert "$here/host.crt" \
            --key "$here/host.key" "https://$1:2480/version" | cut -d , -f 1
    fi 2> /dev/null | sed -n 's/^[^0-9]*3\.\([0-9]*\)\..*/\1/p'
}

refuse_version() {
    fail "$etcd has version 3.$own_minor, and cannot join the other hosts' etcd 3.$1. Nothing was changed." \
        "Give this host etcd 3.$1, and run this again. Debian 12 has 3.4, Debian 13 has 3.5, and" \
        "Skylark's tarball has its own. To upgrade etcd, take all hosts through each minor version."
}

# etcd lets no member join that is older than all others. It does let 3.6 join members of 3.4,
# which then crash on its first entry in their log, at each start.
check_etcd_version() {
    own_minor=$("$etcd" --version 2>&1 | sed -n 's/^etcd Version: 3\.\([0-9]*\)\..*/\1/p')
    minors=$(for one in $hosts; do [ "$one" = "$host" ] || minor_version_on "$one"; done | sort -n)
    [ -n "$own_minor" ] && [ -n "$minors" ] || return 0
    oldest=$(echo "$minors" | head -n 1) latest=$(echo "$minors" | tail -n 1)
    [ "$own_minor" -le $((oldest + 1)) ] || refuse_version "$oldest"
    [ "$own_minor" -ge $((latest - 1)) ] || refuse_version "$latest"
    [ "$own_minor" -ge "$oldest" ] || ! needs_new_member || refuse_version "$oldest"
}

# Prints the last line in which etcd has given up since $etcd_started, or else has refused a peer.
etcd_complaint() {
    # A peer that restarts ends its connections in these ways.
    journalctl --no-pager -o cat -u skylark-etcd --since "$etcd_started" 2>&1 |
        sed '/"rejected connection.*\(reset by peer\|EOF\)"/d' > "$work/etcd.log"
    for pattern in '"level":"(fatal|panic)"|^panic: |^flag provided' '"rejected connection' '"error":'; do
        grep -E "$pattern" "$work/etcd.log" | tail -n 1 | sed 's/,"stacktrace":.*/}/' | grep . && return
    done
    tail -n 1 "$work/etcd.log"
}

etcd_pid() { systemctl show -p MainPID skylark-etcd | cut -d= -f2; }

# systemd restarts a failing etcd for ever, so the unit is active now and then.
check_etcd_runs() {
    pid=$(etcd_pid)
    sleep 3
    [ "$pid" != 0 ] && [ "$pid" = "$(etcd_pid)" ] && return
    fail "etcd does not run on $host. It says:" "$(etcd_complaint)" "Its log: journalctl -u skylark-etcd"
}

show_etcd_rejection() {
    etcd_complaint | sed -n '/"rejected connection/s/^/The last connection that etcd has refused: /p'
}

# With logins, only the leader of an older etcd accepts a promotion, so each member is asked.
try_promotion() {
    for voter in $hosts; do
        [ "$voter" = "$host" ] || [ -z "$(member_field "$voter" 5)" ] ||
            ! (asked=$voter && try_member_change promote "$(member_field "$host" 1)") || return 0
    done
    try_member_list && ! is_learner
}

# A learner does not count for the majority, so the cluster can lose a host at each step.
promote_or_remove() {
    within 30 try_promotion && return
    complaint=$(etcd_complaint)
    reset_member
    remove_member "$host"
    fail "etcd on $host has not caught up with the other hosts, and was removed from their cluster. It says:" \
        "$complaint" "Correct that, check that ports 2479 and 2480 are open between the hosts, and run this again."
}

# A member that has lost its data, or was removed, needs a new id.
enter_etcd() {
    for one in $retired; do remove_member "$one"; done
    [ -z "$peer" ] || [ -n "$(member_field "$host" 1)" ] || reset_member
    if has_member_data; then
        [ -f "$etc/etcd.env" ] || write_etcd_start existing "$hosts"
        ! is_learner && has_stale_id || return 0
        reset_member
    fi
    [ -z "$(member_field "$host" 5)" ] || remove_member "$host"
    if is_awaited_founder; then
        write_etcd_start new "$founders"
        return
    fi
    # An earlier install may have left a voting member that has never started.
    systemctl stop skylark-etcd
    remove_member "$host"
    change_member add "$host" --learner --peer-urls "https://$host:2480"
    write_etcd_start existing "$(echo "$members" | sed 's|.*https://\([^:]*\):2480.*|\1|')"
}

can_spare_member() {
    on_own_member etcd_has_majority || return 0
    working=0
    for voter in $hosts; do
        [ "$voter" = "$host" ] || ! (asked=$voter && etcd_has_majority) || working=$((working + 1))
    done
    [ $((2 * working)) -gt "$(echo "$members" | grep -c ', false$')" ]
}

# $etc/etcd.unit is the unit with which the member was last started.
apply_etcd_unit() {
    if [ "$(etcd_pid)" = 0 ]; then
        systemctl start skylark-etcd
    elif cmp -s "$units/skylark-etcd.service" "$etc/etcd.unit"; then
        return
    elif can_spare_member; then
        systemctl restart skylark-etcd
        [ -z "$peer" ] || within 20 on_own_member etcd_has_majority || true
    else
        echo "etcd keeps its old options, because the cluster cannot spare it. Run this again later."
        return
    fi
    put "$units/skylark-etcd.service" "$etc/etcd.unit" 600
}

start_etcd() {
    etcd_started=$(date '+%F %T')
    [ -z "$peer" ] || within 10 etcd_ensure put /skylark-init/revision "$revision"
    enter_etcd
    apply_etcd_unit
    ! is_learner || promote_or_remove
}
