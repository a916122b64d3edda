#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The setup steps of the chart and of the Compose file. influxd-ctl reads its settings from INFLUXD_CTL_*.
#
#   release         creates the first admin, the user `almanac`, and the user for Prometheus if METRICS_USER is set;
#                   adds NEW_META_NODES and NEW_DATA_NODES, and then starts a rebalance if REBALANCE is set
#   zone            writes the label ZONE_LABEL of the Kubernetes node NODE_NAME to a file; needs curl
#   prepare         before the start of the data node whose volume is mounted here: waits for the user `almanac`,
#                   unless the node has had it before, and runs index.sh
#   join            adds that data node as NODE_ADDRESS, sets its labels, and then idles
#   joined          succeeds while that data node is in the cluster
#   all ADDRESS...  for Compose: creates the first admin and the user `almanac`, adds the data nodes, and then idles
set -euo pipefail
shopt -s extglob

volume=/var/lib/influxdb
# Holds the node's zone. It keeps a node that an operator has removed from being added again.
added=$volume/added-to-cluster
prepared=$volume/prepared
zone_file=/run/zone/zone
tools=/run/tools

# PID 1 ignores a signal that has no handler.
trap 'exit 143' TERM

retry() { until "$@"; do sleep 2; done; }
idle() { sleep infinity & wait; }
has_admin() { [[ $(influxd-ctl user list -o json) == *'"admin":true'* ]]; }
ensure_account() { "$BASH" "${0%/*}/account.sh" ensure; }
is_attached() { grep -qs ':8091' "$volume/meta/client.json"; }

create_admin() {
  local users
  # Each user gets a line. No operator knows the password of `almanac`, so that admin does not count.
  users=$(influxd-ctl user list -o json | sed 's/{"name":"/\n&/g' | sed '/^{"name":"almanac",/d') || return
  [[ $users != *'"admin":true'* ]] || return 0
  # A Secret that was made from a file has a final newline.
  INFLUXD_CTL_NEW_PWD=${ADMIN_PASSWORD%%*([$'\r\n'])} influxd-ctl user create "$ADMIN_USER" -as-admin
}

create_admins() {
  retry create_admin
  retry ensure_account
}

# The Prometheus Operator sends the Secret's exact bytes, so a final newline stays part of this password.
create_metrics_user() {
  influxd-ctl user show "$METRICS_USER" >/dev/null 2>&1 ||
    INFLUXD_CTL_NEW_PWD=$METRICS_PASSWORD influxd-ctl user create "$METRICS_USER"
}

# add-data also succeeds for a known node that it cannot reach, so the node's own file decides.
attach() { influxd-ctl add-data "$NODE_ADDRESS" && is_attached; }

# As attach, for a node whose volume is elsewhere.
add_node() { influxd-ctl add-data "$1" && [[ $(curl --silent --max-time 5 "http://$1/status") == *'"joined"'* ]]; }

attach_if_listed() {
  local nodes
  nodes=$(influxd-ctl show -o json) || return
  [[ $nodes != *"\"$NODE_ADDRESS\""* ]] || attach
}

is_up() { influxd-ctl show -v | grep -wF "$1" | grep -w up; }

# A node with an empty volume joins by itself. One that was removed and has kept its volume does not.
grow() {
  local address
  for address in ${NEW_META_NODES:-}; do retry influxd-ctl add-meta "$address"; done
  for address in ${NEW_DATA_NODES:-}; do retry influxd-ctl add-data "$address"; done
  if [ -n "${NEW_DATA_NODES:-}" ] && [ -n "${REBALANCE:-}" ]; then
    for address in $NEW_DATA_NODES; do retry is_up "$address"; done
    influxd-ctl rebalance -y
  fi
}

# The node will require an admin for its statistics. Later starts must not depend on the meta servers' quorum.
prepare() {
  if [ ! -f $prepared ]; then
    echo "Waiting for the first admin and the user almanac"
    retry ensure_account
    touch $prepared
  fi
  # The gateway mounts this folder. The kubelet would give it the same mode, but root as its owner.
  [ -d $volume/data ] || mkdir --mode="$(stat --format=%a $volume)" $volume/data
  exec "$BASH" "${0%/*}/index.sh" $tools $volume
}

set_label() { retry influxd-ctl node-labels set -nodeid "$NODE_ADDRESS" -labels "{\"$1\":\"$2\"}"; }

join() {
  local zone=
  [ ! -f $zone_file ] || zone=$(<$zone_file)
  if [ ! -f $added ]; then
    # Without an admin, any client of a data node could create one.
    retry has_admin
    retry attach
    touch $added
  elif ! grep -qs MetaServers "$volume/meta/client.json"; then
    # A power cut has emptied the file. A node that has left the cluster keeps it, with an empty list.
    retry attach_if_listed
  fi
  # A removed node has lost its zone, and needs it if it is added again.
  is_attached || : >$added
  # For index.sh on an empty volume. It is repeated at each start, because a recovery can lose the label.
  [ ! -s $tools/index-version ] || set_label index-version "$(<$tools/index-version)"
  if [ -n "$zone" ] && [ "$zone" != "$(<$added)" ]; then
    set_label zone "$zone"
    echo "$zone" >$added
  fi
  idle
}

read_zone() {
  local host=$KUBERNETES_SERVICE_HOST
  [[ $host != *:* ]] || host=[$host]
  # The header comes from a pipe, to keep the token out of the process list.
  echo "Authorization: Bearer $(</run/api/token)" |
    curl --fail --silent --show-error --max-time 30 --cacert /run/api/ca.crt --header @- \
      "https://$host:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$NODE_NAME?pretty=true" |
    sed -n '/^    "labels": {$/,/^    }/s|^ *"'"${ZONE_LABEL//./\\.}"'": "\(.*\)",\?$|\1|p' >$zone_file
  [ -s $zone_file ] || echo "Node $NODE_NAME has no label $ZONE_LABEL; the data node is a zone of its own"
}

case ${1:-} in
  release)
    create_admins
    [ -z "${METRICS_USER:-}" ] || retry create_metrics_user
    grow
    ;;
  zone) read_zone ;;
  prepare) prepare ;;
  join) join ;;
  joined) [ -f $added ] && is_attached ;;
  all)
    create_admins
    for address in "${@:2}"; do retry add_node "$address"; done
    touch /tmp/done
    idle
    ;;
  *) echo "usage: setup.sh release|zone|prepare|join|joined|all ADDRESS..." >&2; exit 2 ;;
esac
