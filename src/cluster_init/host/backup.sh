# shellcheck shell=sh disable=SC2034,SC2154
# The cluster's backup. $work/skylark.conf has the settings that the host is about to get.
backup_files='backup.key backup-ca.crt'

has_backup() { [ -n "$(backup_keys)" ]; }

# locate_bucket CONF: prints where the file's backup and tier are, or nothing.
locate_bucket() {
    for key in objectStoreEndpoint objectStoreBucket tieredStoreFilePath; do
        read_files "$1" | properties value $key
    done | sed 's|^https://||; s|/*$||' | grep . | paste -sd /
}

list_keys() { tr -d ' \t\r' < "$1" | grep -v '^#' | grep .; }

refuse_other_backup() {
    fail "$@" "Nothing was changed. To move or give up the present backup, add --move-backup."
}

# The first key encrypts. Only the cluster's own file may lose its later keys, after a change of key.
check_backup_key() {
    file=$(read_files "$conf" | properties value backupKeyFile)
    [ -f "$file" ] || return 0
    list_keys "$file" > "$work/present.keys"
    list_keys "$here/backup.key" > "$work/next.keys"
    if [ "$file" = "$etc/backup.key" ]; then needed=1; else needed='1,$'; fi
    if sed -n "${needed}p" "$work/present.keys" | grep -qvixFf "$work/next.keys" ||
        head -1 "$work/next.keys" | grep -qvixFf "$work/present.keys"; then
        refuse_other_backup "The backup of this host uses other keys than _admin/backup.key has." \
            "Copy $file to _admin/backup.key, run 'skylark cluster init', and install every host again."
    fi
}

check_same_backup() {
    present=$(locate_bucket "$conf") next=$(locate_bucket "$here/skylark.conf")
    [ "${present:-$next}" = "$next" ] ||
        refuse_other_backup "This host stores its backup in $present, but cluster init was given $next." \
            "Run 'skylark cluster init' with the right --backup-bucket and --backup-endpoint."
    check_backup_key
}

# A new host must not join brokers whose backup it could not continue.
check_bucket_of_cluster() {
    own=$(etcd_value /skylark-init/settings | cat - "$work/skylark.conf" | properties value objectStoreBucket)
    other=$(list_broker_values objectStoreBucket | grep -vxF -e "$own" | head -1)
    [ -z "$other" ] || refuse_other_backup \
        "The cluster's brokers use the bucket $other, but this host would use ${own:-none}." \
        "Run 'skylark cluster init --backup-bucket $other --backup-endpoint URL', and copy this directory again."
}

backup_files_change() {
    for file in $backup_files; do
        [ ! -f "$here/$file" ] || cmp -s "$here/$file" "$etc/$file" || return 0
    done
    return 1
}

backup_settings_change() {
    for key in $(backup_keys | tr '|' ' '); do
        [ "$(read_files "$conf" | properties value "$key")" = "$(properties value "$key" < "$here/skylark.conf")" ] ||
            return 0
    done
    return 1
}

probe_bucket() {
    findings=$("$skylark" config check "$1" --data "$work/data" --probe 2>&1) ||
        fail "The backup would not work, so nothing was changed:" "$(echo "$findings" | grep '^wrong' || echo "$findings")" \
            "Correct the bucket, _admin/backup.key or the options of cluster init, and run both steps again."
}

# The probe also tries the key on a group's backup, and a new group has none yet.
probe_all_groups() {
    probe_bucket "$work/skylark.conf"
    [ -n "$peer" ] || return 0
    for record in $(list_groups '"epoch"'); do
        properties omit 'brokerName|brokerClusterName|shards' < "$work/skylark.conf" > "$work/probe.conf"
        printf 'brokerClusterName=%s\nbrokerName=%s\n' "${record%/*}" "${record#*/}" >> "$work/probe.conf"
        probe_bucket "$work/probe.conf"
    done
}

# An outage of the bucket does not hold up an install that leaves the backup as it is.
check_backup() {
    if ! $move_backup; then
        ! has_backup || $is_foreign || check_same_backup
        ! $is_first || [ -z "$peer" ] || ! any_group_exists || check_bucket_of_cluster
    fi
    if has_backup && { backup_files_change || backup_settings_change; }; then probe_all_groups; fi
}

install_backup_files() {
    has_backup && backup_files_change || return 0
    touch "$etc/restart-needed"
    put "$here/backup.key" "$etc/backup.key" 640 skylark
    [ ! -f "$here/backup-ca.crt" ] || put "$here/backup-ca.crt" "$etc/backup-ca.crt" 644
}
