# shellcheck shell=sh disable=SC2034,SC2154
# Paths and small functions for `install` and `join`. host.env has the cluster's variables.
umask 077
export LC_ALL=C PATH="$PATH:/usr/local/bin:/usr/sbin:/sbin"
etc=/etc/skylark/cluster
conf=/etc/skylark/skylark.conf
data=/var/lib/skylark
etcd_data=/var/lib/skylark-etcd

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# is_among WORD LIST
is_among() {
    case " $2 " in *" $1 "*) return 0 ;; esac
    return 1
}

# within SECONDS COMMAND...: repeats the command until it succeeds.
within() {
    deadline=$(($(date +%s) + $1))
    shift
    until "$@"; do
        [ "$(date +%s)" -lt "$deadline" ] || return 1
        sleep 1
    done
}

# put FILE TARGET MODE [GROUP]: readers see the whole old file or the whole new one.
# The directory may belong to a service, so no step follows a link. MODE has no execute bits.
put() {
    rm -f "$2.new"
    (umask "$(printf %03o $((0777 - 0$3)))" && dd if="$1" of="$2.new" conv=excl,fsync status=none)
    chgrp -h "${4:-root}" "$2.new"
    mv -T "$2.new" "$2"
}
