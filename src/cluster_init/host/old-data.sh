# shellcheck shell=sh disable=SC2154
# Decides what happens to the data that a host has before its first install. Nothing is deleted.
store=$(read_files "$conf" | properties value storePathRootDir)
store=${store:-$data/store}

old_settings() {
    read_files "$conf" "$store/config/changed.conf"
    for role in namesrv proxy; do
        read_files "$data/$role/changed.conf" | properties omit '' | sed "/^$role\./!s/^/$role./"
    done
}

old_value() { old_settings | properties value "$1"; }

# The package starts a server, so a new host has a store without messages, definitions or users.
is_used() {
    for file in "$1"/commitlog/*; do
        [ ! -s "$file" ] || cmp -s -n 4096 "$file" /dev/zero || return 0
    done
    [ -n "$(ls "$1/consumequeue" 2> /dev/null)" ] || [ -s "$1/config/accounts.json" ] ||
        grep -Eqs '"counter": ?[1-9]' "$1/config/topics.json" "$1/config/subscriptionGroup.json"
}

refuse_used_store() {
    for one in "$store" "${store%/}"-shard* "$data"/store?* "$data/broker/store"; do
        ! is_used "$one" || fail "$one has messages or definitions, which the cluster would not have." \
            "To keep them, write a new cluster, and install that on all hosts:" \
            "    skylark cluster init $hosts --take-in $host --out NEW_DIRECTORY" \
            "To move them aside and start without them, run this again with --set-aside."
    done
}

# Sets $takes_in. A host that replaces the lost source copies the data, as any other does.
check_old_data() {
    takes_in=false
    ${is_foreign:-false} || case $(old_value shards) in '' | 1) ;; *) fail "A server with several shards cannot join." ;; esac
    ! is_ours "$store" || return 0
    if [ "$host" = "$source_host" ] && ! { [ -n "$peer" ] && has_group_settings; }; then
        is_used "$store" || fail "--take-in named this host, but $store has no data." \
            "Stop the single server. Move its data directory to $data, and its settings" \
            "to $conf. If it is on another host, write a new cluster."
        [ -z "$(old_value etcdEndpoints)" ] ||
            fail "--take-in needs a single server, but $conf has etcdEndpoints."
        [ -n "$peer" ] || fail "No majority of the other hosts answers on port 2479." \
            "Install them first. The single server was not stopped."
        takes_in=true
    elif [ -n "$(ls "$(old_value storePathCommitLog | cut -d, -f1)" 2> /dev/null)" ]; then
        fail "The directory of storePathCommitLog is not empty. Move its files away, or use --take-in."
    elif ! $set_aside; then
        refuse_used_store
    fi
    $takes_in || for one in "$store"/*; do
        [ -L "$one" ] || ! mountpoint -q "$one" ||
            [ -z "$(find "$one" -mindepth 1 -maxdepth 1 ! -name lost+found)" ] ||
            fail "$one is a mount point. Move its files away yourself, and run this again."
    done
}

log_directories() { echo "$store" && old_value storePathCommitLog | tr , '\n'; }

# Prints the real path of each directory that the stores write.
store_paths() {
    log_directories | while read -r one; do
        [ -z "$one" ] || { echo "$one" && shard_directories "$one"; } | (cd / && xargs -d '\n' readlink -m)
    done
    [ ! -d "$store" ] || find "$store/" -maxdepth 1 -type l -xtype d -exec readlink -f {} +
}

check_store_paths() {
    store_paths | while read -r path; do
        # The service cannot see the first ones. It must not own the others.
        case $path/ in /home/* | /root/* | /tmp/* | /var/tmp/* | *[!A-Za-z0-9/._+-]* | // | /opt/ | \
            /var/ | /var/lib/ | /usr/ | /usr/local/ | /usr/bin/* | /usr/sbin/* | /usr/lib/* | /bin/* | \
            /sbin/* | /lib/* | /boot/* | /dev/* | /etc/* | /proc/* | /run/* | /sys/* | "$etcd_data"/*)
            fail "The service cannot use $path. Move or mount it below $data, and correct $conf." ;;
        esac
        chroot --userspec=skylark:skylark / test -x "${path%/*}/" ||
            fail "The user skylark cannot enter ${path%/*}. Allow that, and run this again."
    done
}

# systemd before 231 knows ReadWritePaths only by this name.
grant_store_paths() {
    echo '[Service]' > "$work/store.conf"
    for path in $(store_paths); do
        mkdir -p "$path"
        chown -R skylark:skylark "$path"
        case $path in "$data"/*) continue ;; esac
        echo "ReadWriteDirectories=-$path" >> "$work/store.conf"
    done
    chown -R skylark:skylark "$data/"
    put "$work/store.conf" "$units/skylark.service.d/cluster-store.conf" 644
}

# Offsets and routes contain the broker's name, whose default is the name of its machine.
describe_group() {
    if $takes_in; then
        name=$(old_value brokerName) cluster=$(old_value brokerClusterName)
        old_settings | properties omit "$cluster_keys|$machine_keys" | disable_old_backup
        printf 'brokerName=%s\nbrokerClusterName=%s\n' "${name:-$(uname -n)}" "${cluster:-DefaultCluster}"
    elif [ -n "$added_group" ]; then
        describe_added_group
    elif [ -z "$source_host" ]; then
        echo brokerName=broker-a
    fi
}

# Files stay on their disk: those of a mount point or a link move to a directory inside it.
move_aside() {
    stamp=$(date +%Y%m%d-%H%M%S)
    for one in "$@"; do
        [ -n "$(ls "$one" 2> /dev/null)" ] || continue
        target=$(dirname "$one")/before-cluster-$stamp/$(basename "$one")
        if [ -L "${one%/}" ] || mountpoint -q "$one"; then target=$one/before-cluster-$stamp; fi
        mkdir -p "$target"
        find "$one/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name 'before-cluster-*' \
            \( -type l -o ! -exec mountpoint -q {} \; \) -exec mv -t "$target" {} + ||
            fail "Empty $one yourself, and run this again."
        echo "Moved the files of $one to $target, which you can delete if you do not need it."
    done
}

# Changes by request override the configuration file.
disable_old_changes() {
    for file in "$store/config/changed.conf" "$data/namesrv/changed.conf" "$data/proxy/changed.conf"; do
        [ -f "$file" ] || continue
        properties disable "$cluster_keys" < "$file" > "$work/changed.conf"
        put "$work/changed.conf" "$file" 640 skylark
    done
}

# The old server has stopped. It may have taken a message since the first check.
settle_old_data() {
    if $takes_in; then
        disable_old_changes
    elif ! is_ours "$store"; then
        $set_aside || refuse_used_store
        move_aside "$store" "${store%/}"-shard* "$data/namesrv" "$data/proxy"
        install -d -o skylark -g skylark -m 750 "$store"
    fi
    grant_store_paths
}
