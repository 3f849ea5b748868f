# shellcheck shell=sh disable=SC2034,SC2154
# A host of an added broker group runs only a broker. It uses the etcd and name servers of $hosts.

# It shares the settings of a server that the cluster has taken in.
describe_added_group() {
    if [ -n "$source_host" ]; then
        has_group_settings || fail "The settings of $source_host are not in etcd. Install $hosts first."
        etcd_value /skylark-init/settings > "$work/source.conf"
        [ "$(properties value brokerName < "$work/source.conf")" != "$added_group" ] ||
            fail "The first broker group is already named $added_group. Run 'skylark cluster init' with" \
                "--remove-group $added_group, and then with --add-group $replicas --group ANOTHER_NAME."
        properties omit brokerName < "$work/source.conf"
    fi
    echo "brokerName=$added_group"
}

describe_broker_command() {
    program=${unit_command%% *}
    printf '\n[Service]\nExecStart=\nExecStart=%s broker -c %s --data %s\n' "${program:-$skylark}" "$conf" "$data"
}

# The other hosts may have their mode below the block, where cluster init does not see it.
copy_subscription_mode() {
    mode=$(list_broker_values subscriptionConsistency)
    own=$(properties value subscriptionConsistency < "$work/skylark.conf")
    [ "$(echo "$mode" | wc -w)" = 1 ] && [ "$mode" != "${own:-share}" ] || return 0
    grep -qs "^$block_start" "$conf" || printf '\n%s\n%s\n' "$block_start" "$block_end" >> "$conf"
    printf '\nsubscriptionConsistency=%s\n' "$mode" >> "$conf"
}

# The last host of a new group waits until all its replicas are in sync.
enter_added_group() {
    [ ! -e "$units/skylark-etcd.service" ] || systemctl --quiet disable skylark-etcd.service
    [ -n "$peer" ] || return 0
    ! $is_first || copy_subscription_mode
    group_exists || awaited=$replicas
    within 10 etcd_ensure put /skylark-init/revision "$revision"
    within 10 etcd_ensure put "$installed_key/$host" "$added_group"
}

report_waiting_group() {
    echo "$host is installed, and waits for the other hosts of $added_group: $replicas"
    [ -n "$peer" ] || echo "No etcd on $hosts answers on port 2479. Start them, and run this again."
}
