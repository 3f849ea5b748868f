# shellcheck shell=sh disable=SC2034,SC2154
# HAProxy and keepalived on this host, for a shared address that floats between the hosts.

# Its value is the floating address. With it, a host that is rebuilt or added needs no option.
balancer_key=/skylark-init/balancer
balancer_units='skylark-keepalived.service skylark-haproxy.service'

resolve() { getent ahostsv4 "$1" | awk '$1 !~ /^127[.]/ { print $1; exit }'; }

# route_field NAME: prints the word after NAME in the first route that has it.
route_field() { sed -n "s/.* $1 \([^ ]*\).*/\1/p" | head -n 1; }

interface_of() { ip -4 route show match "$1" scope link 2> /dev/null | route_field dev; }

# Prints the first shared address that is in one of this host's subnets.
find_floating_address() {
    for one in $addresses; do
        found=$(resolve "$one")
        [ -z "$found" ] || [ -z "$(interface_of "$found")" ] || { echo "$found" && return; }
    done
}

# Debian gives a host's own name a loopback address.
address_of() {
    found=$(resolve "$1")
    [ -n "$found" ] || [ "$1" != "$host" ] ||
        found=$(ip -4 route show match "$floating" scope link | route_field src)
    [ -n "$found" ] || fail "The balancer needs the IPv4 address of $1, but that name has none here."
    echo "$found"
}

was_requested() {
    [ -n "$floating" ] || return 1
    [ "$(read_files "$etc/floating-address")" = "$floating" ] ||
        { find_peer && [ -n "$peer" ] && [ "$(etcd_value $balancer_key)" = "$floating" ]; }
}

# probe_port ADDRESS PORT: prints bash's error, if there is one.
# shellcheck disable=SC2016
probe_port() { timeout 2 bash -c 'exec 3<> "/dev/tcp/$1/$2"' probe "$1" "$2" 2>&1; }

check_floating_address() {
    [ -n "$addresses" ] ||
        fail "--balancer needs a shared address. Add one with: skylark cluster init --address ADDRESS"
    [ -n "$floating" ] || fail "A floating address must be an unused IPv4 address in this host's subnet." \
        "None of these is, or resolves to one: $addresses"
    for one in $hosts; do
        found=$(address_of "$one")
        [ "$found" != "$floating" ] || fail "$floating is the address of $one, so it cannot float."
        balanced="$balanced $one=$found"
    done
    [ -e "$etc/floating-address" ] || ! probe_port "$floating" 8081 | grep -q refused ||
        fail "Another machine has the address $floating. A floating address must be unused."
}

# Decides whether this host runs the balancer, and changes nothing.
check_balancer() {
    floating='' balanced=''
    is_among "$host" "$hosts" || { balancer=false && return; }
    ! command -v ip > /dev/null || floating=$(find_floating_address)
    ! was_requested || balancer=true
    $balancer || return 0
    for tool in ip ss haproxy keepalived; do
        command -v $tool > /dev/null ||
            fail "The balancer needs $tool. On Debian: apt install haproxy keepalived iproute2"
    done
    check_floating_address
    fill_in haproxy.cfg
    fill_in keepalived.conf
    findings=$(haproxy -c -f "$work/haproxy.cfg" 2>&1) ||
        fail "HAProxy refuses its configuration, which needs version 2.3 or later:" "$findings"
}

# fill_in TEMPLATE: writes the file for this host to $work.
fill_in() {
    port=$(read_files "$conf" | properties value metricsPromExporterPort)
    case $(read_files "$conf" | properties value 'tls[.]metrics[.]mode') in
        enforcing) probe="${port:-5557} ssl" ;;
        *) probe=${port:-5557} ;;
    esac
    awk -v list="$balanced" -v host="$host" -v floating="$floating" -v port="${port:-5557}" \
        -v probe="$probe" -v ss="$(command -v ss)" -v interface="$(interface_of "$floating")" '
        function repeat(kind, skipped,    i, line) {
            for (i = 1; i <= count; i++) {
                if (i == skipped) continue
                line = $0
                gsub("@" kind "@", names[i], line)
                gsub("@" kind "_IP@", ips[i], line)
                print line
            }
        }
        BEGIN {
            count = split(list, pairs, " ")
            for (i = 1; i <= count; i++) {
                split(pairs[i], pair, "=")
                names[i] = pair[1]
                ips[i] = pair[2]
                if (pair[1] == host) own = i
            }
            split(floating, octets, ".")
        }
        {
            gsub(/@OWN@/, ips[own])
            gsub(/@FLOATING@/, floating)
            gsub(/@SS@/, ss)
            gsub(/@INTERFACE@/, interface)
            gsub(/@METRICS_PORT@/, port)
            gsub(/@PROBE_PORT@/, probe)
            gsub(/@HALF@/, int(count / 2))
            gsub(/@ALL_PEERS@/, count - 1)
            gsub(/@ROUTER_ID@/, octets[4] % 255 + 1)
            # A lower priority waits longer, so two hosts do not take the address at once.
            gsub(/@PRIORITY@/, 110 - 14 * own)
        }
        /@SERVER/ { repeat("SERVER", 0); next }
        /@PEER/ { repeat("PEER", own); next }
        { print }' "$here/$1" > "$work/$1"
}

# The proxy leaves its ports at the floating address to HAProxy, which names each client.
# No broker is behind HAProxy, so the brokers of all groups keep the same settings.
describe_balancer() {
    echo "proxyBindAddress=$(address_of "$host")"
    echo "proxy.proxyProtocolNetworks=$(echo "$balanced" | sed 's/ [^=]*=/,/g; s/^,//')"
}

# start_with FILE UNIT: the unit restarts only if its file has changed.
start_with() {
    cmp -s "$work/$1" "$etc/$1" && action=start || action=restart
    put "$work/$1" "$etc/$1" 644
    systemctl --quiet enable "$2"
    systemctl "$action" "$2"
}

has_floating_address() { ip -4 address | grep -qF " $floating/"; }

# listing_has_status STATUS: asks this host's HAProxy, which answers 403 if another host does not
# list this one. HAProxy does not run yet while a server with its old settings has the ports.
listing_has_status() {
    timeout 2 bash -c 'exec 3<> /dev/tcp/127.0.0.1/5558; printf "GET /listed HTTP/1.0\r\n\r\n" >&3
        head -n 1 <&3' 2> /dev/null | grep -q " $1 "
}

# An IP packet for the address would stay on this host, so this lets the kernel ask by ARP.
# It asks once a second, and ignores the answers of the first second.
is_also_elsewhere() {
    interface=$(interface_of "$floating") broadcast=ff:ff:ff:ff:ff:ff
    ip neighbour replace "$floating" dev "$interface" lladdr $broadcast nud probe || return 0
    sleep 3
    neighbour=$(ip neighbour show to "$floating" dev "$interface" | route_field lladdr)
    ip neighbour flush to "$floating" dev "$interface"
    [ "${neighbour:-$broadcast}" != $broadcast ] && has_floating_address
}

# Hosts that do not hear each other would all take the address, and keep ending its connections.
start_keepalived() {
    # The others send VRRP to an added host, or to a new IP address, only after their own install.
    if ! within 3 listing_has_status 200 && listing_has_status 403; then
        echo "Not all hosts know this host's address yet. Install them, and run this again to start keepalived."
        return
    fi
    is_taken=false
    has_floating_address || ! probe_port "$floating" 8081 > /dev/null || is_taken=true
    start_with keepalived.conf skylark-keepalived.service
    # The other host may have given the address up, because only this one reaches all hosts.
    $is_taken && within 4 has_floating_address && is_also_elsewhere || return 0
    systemctl --quiet disable --now skylark-keepalived.service
    fail "This host does not hear the host that has $floating, so its keepalived was stopped." \
        "Allow VRRP (IP protocol 112) between all hosts, and run this again."
}

remove_balancer() {
    for unit in $balancer_units; do
        [ ! -e "$units/$unit" ] || systemctl --quiet disable --now "$unit"
        rm -f "$units/$unit"
    done
    rm -f "$etc/balancer.conf" "$etc/haproxy.cfg" "$etc/keepalived.conf" "$etc/floating-address"
    echo "The balancer was removed, because its address is no longer one of the cluster's."
}

start_balancer() {
    describe_balancer > "$work/balancer.conf"
    echo "$floating" > "$work/floating-address"
    put "$work/balancer.conf" "$etc/balancer.conf" 600
    put "$work/floating-address" "$etc/floating-address" 644
    put "$here/balancer-probe" "$etc/balancer-probe" 644
    # shellcheck disable=SC2086
    install_units $balancer_units
    # The address moves away first. After one refused connection, gRPC fails all calls for a second.
    cmp -s "$work/haproxy.cfg" "$etc/haproxy.cfg" || stop_units skylark-keepalived.service
    start_with haproxy.cfg skylark-haproxy.service
    start_keepalived
    # In a new cluster, only the last hosts find an etcd that works.
    [ -z "$peer" ] || within 10 etcd_ensure put $balancer_key "$floating"
}

install_balancer() {
    if $balancer; then
        start_balancer
    elif [ -e "$etc/floating-address" ]; then
        remove_balancer
    fi
    [ ! -e "$etc/joined" ] || write_configuration
}
