# Replaces outdated pods: the brokers, then the name servers, then etcd.
# Each round evicts at most one pod.
# shellcheck shell=bash disable=SC2154

declare -A is_examined=()

# Server-side apply cannot remove the default that Kubernetes gave the StatefulSets of chart 0.2.0.
end_rolling_updates() {
  local set
  for set in $ROLLING_SETS; do
    change PATCH "$apps/statefulsets/$set" '{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}}}' || return
  done
}

# The uid keeps a request from hitting the pod's successor.
delete_options() {
  echo "{\"preconditions\": {\"uid\": \"${uid[$1]}\"}}"
}

# The API server checks the disruption budget, so this cannot coincide with the drain of a node.
evict() {
  change POST "$core/pods/$1/eviction" "{\"apiVersion\": \"policy/v1\", \"kind\": \"Eviction\",
    \"metadata\": {\"name\": \"$1\"}, \"deleteOptions\": $(delete_options "$1")}" || return
  say "replacing $1"
  has_acted=yes
}

# Only for a pod that serves nobody, which an exhausted budget would protect for ever.
delete_pod() {
  change DELETE "$core/pods/$1" "$(delete_options "$1")" || return
  say "replacing $1, which $2"
  has_acted=yes
}

are_ready() {
  local set
  for set; do
    [[ ! ${unready[$set]-} ]] || blocked "not ready: ${unready[$set]}" || return
  done
}

# --- pods that do not work ---

# Brings back the replicas and groups that were removed, and are wanted again.
readmit() {
  local pod findings id
  for pod in ${pods[$1]}; do
    contains "${stopped[$1]}" "$pod" && continue
    if ! contains "${stuck[$1]}" "$pod"; then
      contains "${unready[$1]}" "$pod" || [[ ${is_examined[${uid[$pod]}]-} ]] && continue
    fi
    findings=$(findings_of "$pod") && is_examined[${uid[$pod]}]=yes
    if id=$(removed_id "$findings"); then
      release_stores "$id" && delete_pod "$pod" "has the store of a removed group"
    elif [[ $findings =~ 'removed: replica '([0-9]+) ]]; then
      try_admin replica add "${BASH_REMATCH[1]}" --broker-name "${group_name[$1]}" && say "admitted $pod again"
    fi
  done
}

# is_idle SET POD
is_idle() {
  contains "${stuck[$1]}" "$2" || return
  contains "${stopped[$1]}" "$2" && return
  contains "$groups" "$1" && [[ $(findings_of "$2") =~ (no_leader|not_following|diverged): ]]
}

# A failed pod may recover. So it keeps its revision while the new one fails too and the old one still serves.
replace_failed() {
  local pod idle='' is_new_failing=''
  for pod in ${unready[$1]}; do
    if ! contains "${outdated[$1]}" "$pod"; then
      is_new_failing=yes
    elif is_idle "$1" "$pod"; then
      idle+="${idle:+ }$pod"
    elif [[ ${unready[$1]} == "$pod" && ${stuck[$1]} == "$pod" ]]; then
      evict "$pod"
    fi
  done
  [[ ! $is_new_failing || $idle == "${outdated[$1]}" ]] || return
  for pod in $idle; do
    delete_pod "$pod" "does not work"
  done
}

# --- pods that work ---

refuse_pause() {
  fail "$1 has no spare, so clients would wait while it restarts: add a replica, or set rollout.acceptPause=true"
}

# The leader goes last, so that the leadership moves only once.
replace_broker() {
  local pod leader options=()
  are_ready "$1" || return
  [[ ${outdated[$1]} ]] || return 0
  are_ready "$PREFIX-namesrv" "$PREFIX-etcd" || return
  leader=$(admin replica status --broker-name "${group_name[$1]}" --json 2> /dev/null | jq -r '.groups[0].leaderAddr')
  for pod in ${outdated[$1]}; do
    [[ $leader == "$pod".* ]] || break
  done
  [[ $ACCEPT_PAUSE != true ]] || options=(--accept-pause)
  if try_admin cluster can-stop "$(host_of "$pod")" "${options[@]}"; then
    # That is said of a group that a name server has lost, but this pod is ready.
    [[ $output != *'down already'* ]] || blocked "${group_name[$1]} is not registered" || return
    evict "$pod"
  elif [[ $output == *--accept-pause* ]]; then
    refuse_pause "$pod"
  fi
}

# A name server can be ready without routes, if no broker has reached it.
replace_name_server() {
  local pod=${outdated[$1]%% *} other
  ((${size[$1]} > 1)) || [[ $ACCEPT_PAUSE == true ]] || refuse_pause "$pod"
  for other in ${pods[$1]}; do
    [[ $other == "$pod" ]] || has_routes "$other" "$(staying_groups)" || return
  done
  evict "$pod"
}

replace_pods() {
  local set has_acted=''
  read_cluster || return
  for set in $groups; do
    readmit "$set"
  done
  for set in "${!pods[@]}"; do
    [[ $has_acted ]] || replace_failed "$set"
  done
  for set in $groups; do
    [[ $has_acted ]] || replace_broker "$set"
  done
  [[ ! $has_acted && ! $obstacles ]] && are_ready "${!pods[@]}" || return
  if [[ ${outdated[$PREFIX-namesrv]-} ]]; then
    replace_name_server "$PREFIX-namesrv"
  elif [[ ${outdated[$PREFIX-etcd]-} ]]; then
    evict "${outdated[$PREFIX-etcd]%% *}"
  else
    has_routes "$PREFIX-namesrv-0" "$(staying_groups)" || is_examined=()
  fi
  [[ ! $has_acted && ! $obstacles ]]
}
