# Sourced after a harness that has `steppe` and $work, on a one-node cluster whose server has restic and sees $work.
# Each of the harms delete_backups, take_over_target and turn_off_protection has:
#
#   set_up_HARM                 prepares it, also after it was done
#   HARM_by_command [FLAG...]   these three try it without a terminal, and fail if it is refused
#   HARM_by_apply [FLAG...]
#   HARM_by_api [QUERY]         such as accept=delete-backups
#   HARM_state                  prints what a refusal leaves unchanged, and consent changes
#
# shellcheck disable=SC2154 # the harness sets work

# harm_folder: its cluster.hcl is on standard input. It also has a namespace, which a refused apply must not create.
harm_folder() {
  steppe namespace delete bystander >/dev/null 2>&1
  mkdir -p "$work/harm-folder/namespaces"
  echo 'name = "bystander"' >"$work/harm-folder/namespaces/bystander.hcl"
  cat >"$work/harm-folder/cluster.hcl"
}
apply_harm_folder() { steppe cluster apply -detach "$@" "$work/harm-folder" </dev/null; }

# put_harm ROUTE BODY [QUERY]: a success is JSON, and a refusal is text.
put_harm() {
  local answer
  answer=$(steppe operator api -X PUT "/v1/$1${3:+?$3}" <<<"$2")
  echo "$answer"
  jq -e 'has("Harms") | not' <<<"$answer" >/dev/null 2>&1
}

backups_state() {
  steppe operator api /v1/operator/backup </dev/null | jq -c '{Settings, Paused}'
  steppe namespace list
}

# Leaves a new target in $harm_target, with one backup, and its secret in $work/harm-secret.
new_harm_target() {
  harm_target=$(mktemp -d "$work/harm-target.XXXXXX")
  steppe backup disable >/dev/null &&
    steppe backup setup -no-sample "$harm_target" >"$work/harm-setup" &&
    grep -oE 'steppe-backup-[0-9a-f]{64}' "$work/harm-setup" >"$work/harm-secret"
}

set_up_delete_backups() {
  new_harm_target && steppe backup run || return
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
delete_backups_by_command() {
  steppe backup setup -detach -keep-last 1 -keep-daily 0 -keep-weekly 0 -keep-monthly 0 "$@" </dev/null
}
delete_backups_by_apply() { apply_harm_folder "$@"; }
delete_backups_by_api() {
  put_harm operator/backup '{"Settings": {"KeepLast": 1, "KeepDaily": 0, "KeepWeekly": 0, "KeepMonthly": 0}}' "$@"
}
delete_backups_state() { backups_state; }

# A cluster that has forgotten its target cannot tell it from another's.
set_up_take_over_target() {
  new_harm_target && steppe backup disable || return
  steppe var put -force -out none -namespace steppe backup "secret=@$work/harm-secret" || return
  harm_folder <<HCL
backup {
  target = "$harm_target"
  secret = variable("backup", "secret")
}
HCL
}
take_over_target_by_command() { steppe backup setup -detach -secret "$work/harm-secret" "$@" "$harm_target" </dev/null; }
take_over_target_by_apply() { apply_harm_folder "$@"; }
take_over_target_by_api() {
  put_harm operator/backup \
    "{\"Settings\": {\"Target\": \"$harm_target\"}, \"Keys\": {\"Secret\": \"$(<"$work/harm-secret")\"}}" "$@"
}
take_over_target_state() { backups_state; }

set_up_turn_off_protection() {
  steppe cluster settings standby-copies=on || return
  harm_folder <<<'settings { standby_copies = "off" }'
}
# `cluster settings standby-copies=off` is its own consent, so only an apply and its requests can do this harm.
turn_off_protection_by_command() { apply_harm_folder "$@"; }
turn_off_protection_by_apply() { apply_harm_folder "$@"; }
turn_off_protection_by_api() { put_harm cluster/settings '{"Declared": true, "Values": {"standby-copies": "off"}}' "$@"; }
turn_off_protection_state() {
  steppe cluster settings
  steppe namespace list
}
