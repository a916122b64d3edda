#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The admin `almanac`, with which meta servers and influxd-ctl read the data nodes' statistics and handoff queues in the
# chart and in the Compose file. Its password is a hash of the internal secret, which INFLUXD_CTL_SECRET holds.
#
#   ensure            creates the user, or sets its password; fails while the cluster has no admin
#   tool COMMAND...   becomes COMMAND, with the user as influxd-ctl's -data-user
#   serve COMMAND...  as `tool`, and also as debug-user; repeats `ensure` for as long as COMMAND runs
set -euo pipefail

user=almanac
password=$(printf 'password of the user almanac:%s' "$INFLUXD_CTL_SECRET" | sha256sum)
password=${password%% *}
# The only writable folder that every container has. It is in memory.
file=/dev/shm/almanac-password

ctl() { INFLUXD_CTL_NEW_PWD=$password influxd-ctl -auth-type jwt "$@"; }
has_admin() { [[ $1 == *'"admin":true'* ]]; }

ensure() {
  local users shown
  # This comes first, so that a cluster without a leader does not pass for a wrong password.
  users=$(ctl user list -o json) && has_admin "$users" || return
  shown=$(INFLUXD_CTL_PWD=$password influxd-ctl -auth-type basic -user $user user show $user -o json 2>/dev/null) &&
    has_admin "$shown" && return
  if [[ $users == *"\"name\":\"$user\""* ]]; then
    shown=$(ctl user show $user -o json) || return
    if has_admin "$shown"; then
      ctl user passwd $user
      return
    fi
    # influxd-ctl cannot make an existing user an admin.
    ctl user delete $user || return
  fi
  ctl user create $user -as-admin
}

# A new internal secret changes the password, and a restore can bring the password of another cluster.
maintain() {
  while kill -0 $$; do
    if ensure; then sleep 30; else sleep 5; fi
  done 2>/dev/null
}

give_to_tool() {
  local name
  (umask 077 && echo "$password" >$file)
  export INFLUXD_CTL_DATA_USER=$user INFLUXD_CTL_DATA_PWD_FILE=$file
  # A Secret that was made from files has a final newline in each of a bucket's keys.
  for name in "${!AWS_@}"; do export "$name=${!name%%*([$'\r\n'])}"; done
}

give_to_server() {
  # The operator may have chosen another admin.
  [[ ${INFLUXDB_SHARDS_DEBUG_USER:-$user} == "$user" ]] || return 0
  export INFLUXDB_SHARDS_DEBUG_USER=$user INFLUXDB_SHARDS_DEBUG_PASSWORD=$password
}

shopt -s extglob
case ${1:-}:${2:+command} in
  ensure:) ensure ;;
  tool:command)
    give_to_tool
    exec "${@:2}"
    ;;
  serve:command)
    give_to_tool
    give_to_server
    maintain &
    exec "${@:2}"
    ;;
  *) echo "usage: account.sh ensure | tool COMMAND... | serve COMMAND..." >&2; exit 2 ;;
esac
