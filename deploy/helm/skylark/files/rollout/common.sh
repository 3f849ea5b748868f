# Retries, and access to the API server and to Skylark.
# shellcheck shell=bash disable=SC2034,SC2154

readonly account=/var/run/secrets/kubernetes.io/serviceaccount
readonly core=api/v1/namespaces/$NAMESPACE apps=apis/apps/v1/namespaces/$NAMESPACE
readonly notes=$core/configmaps/$PREFIX-rollout
server=$KUBERNETES_SERVICE_HOST
[[ $server != *:* ]] || server=[$server]
readonly server=https://$server:$KUBERNETES_SERVICE_PORT
deadline=$DRAIN_SECONDS

say() {
  printf '%(%T)T %s\n' -1 "$*"
}

fail() {
  say "failed: $*"
  exit 1
}

allow_seconds() {
  deadline=$((SECONDS + $1))
}

# Notes why a step cannot go on, and returns false.
blocked() {
  obstacles+="${obstacles:+; }$*"
  return 1
}

# Repeats a step until it succeeds. At the deadline, the Job fails with the step's obstacles.
retry() {
  local obstacles='' shown=''
  until "$@"; do
    ((SECONDS < deadline)) || fail "${obstacles:-the time is up}"
    [[ ! $obstacles || $obstacles == "$shown" ]] || say "waiting: $obstacles"
    shown=$obstacles obstacles=''
    sleep "$POLL_SECONDS"
  done
}

# contains LIST WORD
contains() {
  [[ " $1 " == *" $2 "* ]]
}

# --- Kubernetes ---

# Kubernetes renews the token, so it is read each time. It stays off the command line.
call_api() {
  curl --silent --show-error --globoff --noproxy '*' --max-time 60 --cacert $account/ca.crt \
    --header @- "$@" <<< "Authorization: Bearer $(< $account/token)"
}

# change METHOD PATH JSON. An object that is gone needs no change.
change() {
  local type=json reply
  [[ $1 != PATCH ]] || type=merge-patch+json
  reply=$(call_api --request "$1" --header "Content-Type: application/$type" --data "$3" \
    --write-out '%{http_code}' "$server/$2")
  [[ $reply == *2?? || $reply == *404 ]] || blocked "$1 $2: $(jq -r .message <<< "${reply%???}")"
}

# Saves a value for later runs and for the brokers' start script: save_note KEY TEXT
save_note() {
  change PATCH "$notes" "{\"data\": {\"$1\": \"$2\"}}"
}

# Sets the variables that cluster.jq describes.
read_cluster() {
  local assignments selector=labelSelector=app.kubernetes.io/name=skylark,app.kubernetes.io/instance=$RELEASE
  assignments=$(call_api "$server/$notes" "$server/$apps/statefulsets?$selector" "$server/$core/pods?$selector" |
    jq --raw-output --slurp --from-file cluster.jq 2>&1) || blocked "$assignments" || return
  eval "$assignments"
  [[ $revision == "${first_revision-$revision}" ]] || fail "the release was changed or uninstalled meanwhile"
}

# --- Skylark ---

admin() {
  skylark admin "$@" --timeout 15000 ${SKYLARK_TLS_CONFIG:+--tls-config "$SKYLARK_TLS_CONFIG"}
}

# Runs an admin command. Its output is left in $output, and is the obstacle if it fails.
try_admin() {
  output=$(admin "$@" 2>&1) || blocked "$output"
}

host_of() {
  echo "$1.${service[${1%-*}]}.$DOMAIN"
}

# Prints what a broker's pod reports about itself, one "NAME: TEXT" in each line.
findings_of() {
  admin replica status --broker "$(host_of "$1"):10911" --json 2> /dev/null |
    jq -r '.findings[]? | "\(.name): \(.finding)"'
}

# Succeeds if the name server in this pod has the leader of each of these groups: has_routes POD NAMES
has_routes() {
  local name leaders
  leaders=$(admin cluster status --namesrv "$(host_of "$1"):9876" --json 2> /dev/null |
    jq -j '.brokers[]? | select(.brokerId == 0) | "\(.brokerName) "')
  for name in $2; do
    contains "$leaders" "$name" || blocked "$1 has no route to $name" || return
  done
}
