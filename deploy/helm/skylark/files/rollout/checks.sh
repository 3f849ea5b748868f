# Refuses a revision before any pod stops. Unlike the templates' checks, these also work in Argo CD
# and in a rollback.
# shellcheck shell=bash disable=SC2153,SC2154

check_secrets_are_named() {
  [[ $revision || ! $UNNAMED_SECRETS ]] ||
    fail "each sync would generate new Secrets: create your own, and set $UNNAMED_SECRETS"
}

check_secrets_exist() {
  [[ $AUTH_STEP != 2 || ${SKYLARK_SECRET_KEY-} ]] || fail "the Secret of auth.secret is missing, or lacks inner-password"
  [[ ! ${SKYLARK_TLS_CONFIG-} || (-s /tls/ca.crt && -s /tls/tls.crt && -s /tls/tls.key) ]] ||
    fail "the Secret of tls.secret is missing, or lacks ca.crt, tls.crt or tls.key"
}

# A rollback, whose revision has a lower number, and an applied revision keep the groups instead.
# Helm refuses all upgrades after a rollback whose hook has failed.
check_groups_are_stated() {
  local set problem applied=${revision%-*}
  [[ $HAS_STATED_GROUPS != true ]] || return 0
  for set in $groups; do
    ! contains "$WANTED_GROUPS" "$set" || continue
    problem="broker.groups has no value, but ${group_name[$set]} exists"
    [[ $revision == "$REVISION" ]] || ((${REVISION%-*} < ${applied:-0})) ||
      fail "$problem: set it to the number of groups to keep"
    say "$problem, so it keeps running"
    WANTED_GROUPS+=" $set"
  done
}

# The oldest member decides the version of etcd's data. A tag without a version cannot be checked.
check_etcd_version() {
  [[ $oldest_etcd && $ETCD_IMAGE =~ :v?3\.([0-9]+)\. ]] || return 0
  local wanted=${BASH_REMATCH[1]} minor=${oldest_etcd%.*} patch=${oldest_etcd#*.} advice
  if ((wanted < minor)); then
    advice="keep etcd.image at version 3.$minor"
  elif ((wanted > 5 && minor == 5 && patch < 32)); then
    advice="first upgrade with etcd.image at version 3.5.32 or a later 3.5"
  elif ((wanted > minor + 1)); then
    advice="first upgrade with etcd.image at version 3.$((minor + 1))"
  else
    return 0
  fi
  fail "etcd 3.$oldest_etcd cannot change to $ETCD_IMAGE: $advice"
}
