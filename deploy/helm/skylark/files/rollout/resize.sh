# Prepares a change of the number of broker groups, replicas or name servers.
# shellcheck shell=bash disable=SC2034,SC2154

# Prints the brokerName of each group that exists and stays.
staying_groups() {
  local set
  for set in $groups; do
    ! contains "$WANTED_GROUPS" "$set" || printf '%s ' "${group_name[$set]}"
  done
}

# --- groups ---

# A group that joins an unmanaged cluster gets no topics or users, and cannot be drained.
check_new_groups() {
  local set
  for set in $WANTED_GROUPS; do
    [[ $set != "$PREFIX-broker" && ! ${size[$set]-} ]] || continue
    output=$(admin broker drain "$FIRST_GROUP" --dry-run --json 2>&1)
    [[ $output != *'keeps its own definitions'* && $output != *'not supported'* ]] ||
      fail "before you add a group, upgrade the image and run 'skylark admin cluster adopt'"
    [[ $output == *'"messagesLeft"'* ]] || blocked "$output"
    return
  done
}

# Only a leader's word counts. The tool says the same of a group that one name server lacks.
is_unknown_group() {
  [[ $1 =~ ': broker '[^\ ]+': there is no broker group' ]]
}

# Groups that are wanted again take messages again. An operator's own drain goes on.
cancel_drains() {
  local name rest=''
  [[ $draining ]] || return 0
  for name in $draining; do
    if ! contains "$(staying_groups)" "$name"; then
      rest+="$name "
    elif try_admin broker drain "$name" --cancel; then
      say "cancelled the drain of $name"
    else
      is_unknown_group "$output" || return
    fi
  done
  save_note draining "$rest" && draining=$rest
}

# Succeeds if the group was drained or removed, or has never joined the cluster.
remove_group() {
  output=$(admin broker remove "$1" --yes 2>&1) || is_unknown_group "$output"
}

# Begins the drain, or notes what it waits for. $output says why the removal has failed.
drain_group() {
  local report
  if ! contains "$draining" "$1"; then
    save_note draining "$draining $1" || return
    draining+=" $1"
  fi
  report=$(admin broker drain "$1" --yes --wait 0 --route-poll "$ROUTE_POLL_SECONDS" 2>&1) && report=$output
  blocked "$1 keeps running: $report"
}

# Prints the group's id if these findings say that it was removed.
removed_id() {
  [[ $1 =~ 'was removed from the cluster'.*'group id '([0-9a-f]{32}) ]] && echo "${BASH_REMATCH[1]}"
}

# From now on, a broker that starts on a store of this group empties it.
release_stores() {
  contains "$removed" "$1" || { save_note removed "$removed $1" && removed+=" $1"; }
}

are_gone() {
  local pod
  read_cluster || return
  for pod in $1; do
    [[ ! ${uid[$pod]-} ]] || blocked "$pod is stopping" || return
  done
}

# A group that had never joined may have done so just before its pods ended.
confirm_removal() {
  remove_group "$1" || blocked "raise broker.groups again, because $1 may have messages: $output"
}

# The stores are released last: a pod that restarted with an empty one would found a new group.
delete_group() {
  local name=${group_name[$1]} members=${pods[$1]} pod id='' kind
  for pod in $members; do
    contains "${stopped[$1]}" "$pod" || ! id=$(removed_id "$(findings_of "$pod")") || break
  done
  say "$name has left the cluster; deleting $1"
  local deadline
  allow_seconds "$TIMEOUT_SECONDS"
  for kind in "apis/policy/v1/namespaces/$NAMESPACE/poddisruptionbudgets" "$core/configmaps" "$apps/statefulsets"; do
    retry change DELETE "$kind/$1" '{}'
  done
  retry are_gone "$members"
  retry confirm_removal "$name"
  [[ ! $id ]] || retry release_stores "$id"
}

# No group is deleted until all are removed, and all drain at once, so that none moves messages to another.
remove_surplus_groups() {
  local set surplus=''
  read_cluster || return
  for set in $groups; do
    contains "$WANTED_GROUPS" "$set" && continue
    surplus+="$set "
    remove_group "${group_name[$set]}" || drain_group "${group_name[$set]}"
  done
  [[ ! $obstacles ]] || return
  for set in $surplus; do
    delete_group "$set"
  done
  [[ ! $draining ]] || save_note draining ''
}

# --- replicas and name servers, whose surplus pods Kubernetes stops all at once ---

check_staying_name_servers() {
  ((${size[$PREFIX-namesrv]-0} <= NAME_SERVERS)) || has_routes "$PREFIX-namesrv-0" "$(staying_groups)"
}

shrink_group() {
  local name=${group_name[$1]} members pod host staying='' leaving=''
  members=$(admin replica status --broker-name "$name" --json | jq -j '.replicas[]? | "\(.brokerAddr) "')
  [[ $members ]] || blocked "$name does not list its replicas" || return
  for pod in ${pods[$1]}; do
    host=$(host_of "$pod")
    if ((${pod##*-} < REPLICAS)); then
      staying+=,$host
    elif contains "$members" "$host:10911"; then
      leaving+=,$host
    fi
  done
  [[ ! $leaving ]] || try_admin replica replace "${leaving#,}" --with "${staying#,}" \
    --broker-name "$name" --wait 1 --route-poll "$ROUTE_POLL_SECONDS"
}

remove_surplus_replicas() {
  local set
  for set in $groups; do
    ((${size[$set]} <= REPLICAS)) || shrink_group "$set" || return
  done
}
