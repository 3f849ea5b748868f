# shellcheck shell=sh disable=SC2034,SC2154
# Maintains the cluster's block in skylark.conf. Lines below the block are the admin's, and win.
block_start='# BEGIN skylark cluster init: install rewrites this block.'
block_end='# END skylark cluster init: put your own settings below. They override those above.'

# Earlier values of these keys would open the cluster, or move it from its printed addresses.
cluster_keys='tls.*|useTLS|etcd.*|authentication.*|authorization.*|initAuthenticationUser'
cluster_keys="$cluster_keys|innerClient.*|securityReportOnly|bindAddress|brokerIP[12]|namesrvAddr"
cluster_keys="$cluster_keys|listenPort|haListenPort|grpcServerPort|remotingListenPort|onePort"
cluster_keys="$cluster_keys|remotingAccessAddr|brokerRole|brokerId"
cluster_keys="$cluster_keys|brokerName|brokerClusterName|metricsExporterType|metricsPromExporterHost"
cluster_keys="$cluster_keys|consoleAllowedHosts|proxyEnable|proxyName"
# These describe one machine, so a single server does not pass them on.
machine_keys='storePath.*|.*Paths?|dataFolder|logFile|auditLogFile|definitionsFile|brokerZone|.*BindAddress'

# properties value|omit|disable KEYS: filters a properties file by a pattern for its keys.
properties() {
    awk -v action="$1" -v keys="^(broker[.]|namesrv[.]|proxy[.])?($2)\$" '
        { sub(/\r$/, ""); sub(/^\357\273\277/, "") }
        /^[ \t]*([#!]|$)/ { if (action == "disable") print; next }
        {
            while (match($0, /\\+$/) && RLENGTH % 2 && (getline more) > 0) {
                gsub(/^[ \t]+|\r$/, "", more)
                $0 = substr($0, 1, length($0) - 1) more
            }
            key = $1
            sub(/[=:].*/, "", key)
        }
        key !~ keys { if (action != "value") print; next }
        action == "disable" { print "# Before the cluster: " $0 }
        { value = $0; sub(/^[ \t]*[^ \t=:]+[ \t]*[=:]?[ \t]*/, "", value); sub(/[ \t]+$/, "", value) }
        END { if (action == "value") print value }'
}

read_files() {
    for file; do
        [ ! -f "$file" ] || awk 1 "$file"
    done
}

# Prints the keys of the backup that the cluster sets, as a pattern.
backup_keys() { grep -Eo '^(objectStore[A-Za-z]*|backupKeyFile)' "$here/skylark.conf" | paste -sd '|'; }

# The cluster's backup replaces one that was set up by hand, so that a later change reaches all hosts.
disable_old_backup() {
    if [ -n "$(backup_keys)" ]; then properties disable "$(backup_keys)"; else cat; fi
}

# compose_configuration DIRECTORY: that directory has the group's settings, once they are known.
compose_configuration() {
    read_files "$conf" | sed "/^$block_start/,\$d" | properties disable "$cluster_keys" | disable_old_backup
    echo "$block_start"
    read_files "$1/group.conf" | disable_old_backup
    read_files "$here/skylark.conf" "$etc/balancer.conf"
    echo "$block_end"
    read_files "$conf" | sed "1,/^$block_end/d" | disable_old_backup
}

write_configuration() {
    compose_configuration "$etc" > "$etc/next.conf"
    if ! cmp -s "$etc/next.conf" "$conf"; then
        touch "$etc/restart-needed"
        [ ! -f "$conf" ] || put "$conf" "$etc/skylark.conf.previous" 600
    fi
    put "$etc/next.conf" "$conf" 640 skylark
    rm "$etc/next.conf"
}
