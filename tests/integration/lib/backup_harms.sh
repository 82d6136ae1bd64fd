# The harms delete-backups, take-over-target and turn-off-protection, as security/harms.sh calls them.
# Sourced after lib/restic.sh, which gives the hosts restic.
# shellcheck disable=SC2154 # lib/agent.sh sets work

# harm_folder: its cluster.hcl is on standard input. It also has a namespace, which a refused apply must not create.
harm_folder() {
  steppe namespace delete bystander >/dev/null 2>&1
  mkdir -p "$work/harm-folder/namespaces"
  echo 'name = "bystander"' >"$work/harm-folder/namespaces/bystander.hcl"
  cat >"$work/harm-folder/cluster.hcl"
}
apply_harm_folder() { steppe cluster apply -detach "$@" "$work/harm-folder"; }

# put_harm ROUTE BODY QUERY
put_harm() { api "$1?$3" -X PUT -H 'Accept: application/json' -d "$2"; }

backups_state() {
  query operator/backup '{Settings, Paused}'
  steppe namespace list
}

# Leaves a new target in $harm_target, with one backup, and its secret in $work/harm-secret.
new_harm_target() {
  harm_target=$(mktemp -d "$work/harm-target.XXXXXX")
  must steppe backup disable
  must steppe backup setup -no-sample "$harm_target"
  grep -oE 'steppe-backup-[0-9a-f]{64}' must.out >"$work/harm-secret"
}

arm_delete_backups() {
  new_harm_target
  must steppe backup run
  harm_folder <<HCL
backup {
  target       = "$harm_target"
  keep_last    = 1
  keep_daily   = 0
  keep_weekly  = 0
  keep_monthly = 0
}
HCL
}
command_delete_backups() {
  steppe backup setup -detach -keep-last 1 -keep-daily 0 -keep-weekly 0 -keep-monthly 0 "$@"
}
apply_delete_backups() { apply_harm_folder "$@"; }
request_delete_backups() {
  put_harm operator/backup '{"Settings": {"KeepLast": 1, "KeepDaily": 0, "KeepWeekly": 0, "KeepMonthly": 0}}' "$1"
}
state_delete_backups() { backups_state; }

# A cluster that has forgotten its target cannot tell it from another's.
arm_take_over_target() {
  new_harm_target
  must steppe backup disable
  must steppe var put -force -out none -namespace steppe backup "secret=@$work/harm-secret"
  harm_folder <<HCL
backup {
  target = "$harm_target"
  secret = variable("backup", "secret")
}
HCL
}
command_take_over_target() { steppe backup setup -detach -secret "$work/harm-secret" "$@" "$harm_target"; }
apply_take_over_target() { apply_harm_folder "$@"; }
request_take_over_target() {
  put_harm operator/backup \
    "{\"Settings\": {\"Target\": \"$harm_target\"}, \"Keys\": {\"Secret\": \"$(<"$work/harm-secret")\"}}" "$1"
}
state_take_over_target() { backups_state; }

arm_turn_off_protection() {
  must steppe cluster settings standby-copies=on
  harm_folder <<<'settings { standby_copies = "off" }'
}
# `cluster settings standby-copies=off` is its own consent, so only an apply and its requests can do this harm.
command_turn_off_protection() { apply_harm_folder "$@"; }
apply_turn_off_protection() { apply_harm_folder "$@"; }
request_turn_off_protection() { put_harm cluster/settings '{"Declared": true, "Values": {"standby-copies": "off"}}' "$1"; }
state_turn_off_protection() {
  steppe cluster settings
  steppe namespace list
}
