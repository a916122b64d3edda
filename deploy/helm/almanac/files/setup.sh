#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The setup steps of the chart and of the Compose file. influxd-ctl reads its settings from INFLUXD_CTL_*.
#
#   users           creates the first admin, and the user for Prometheus if METRICS_USER is set
#   zone            writes the label ZONE_LABEL of the Kubernetes node NODE_NAME to a file; needs curl
#   join            adds the data node NODE_ADDRESS, whose volume is mounted here, and then idles
#   joined          succeeds while that data node is in the cluster
#   all ADDRESS...  for Compose: creates the first admin, adds the data nodes, and then idles
set -euo pipefail

volume=/var/lib/influxdb
# Holds the node's zone. It keeps a node that an operator has removed from being added again.
added=$volume/added-to-cluster
zone_file=/run/zone/zone

# PID 1 ignores a signal that has no handler.
trap 'exit 143' TERM

retry() { until "$@"; do sleep 2; done; }
idle() { sleep infinity & wait; }
has_admin() { [[ $(influxd-ctl user list -o json) == *'"admin":true'* ]]; }
is_attached() { grep -qs ':8091' "$volume/meta/client.json"; }

create_admin() {
  local users
  users=$(influxd-ctl user list -o json) || return
  [[ $users == *'"admin":true'* ]] || INFLUXD_CTL_NEW_PWD=$ADMIN_PASSWORD influxd-ctl user create "$ADMIN_USER" -as-admin
}

create_metrics_user() {
  influxd-ctl user show "$METRICS_USER" >/dev/null 2>&1 ||
    INFLUXD_CTL_NEW_PWD=$METRICS_PASSWORD influxd-ctl user create "$METRICS_USER"
}

# add-data also succeeds for a known node that it cannot reach, so the node's own file decides.
attach() { influxd-ctl add-data "$NODE_ADDRESS" && is_attached; }

join() {
  local zone=
  [ ! -f $zone_file ] || zone=$(<$zone_file)
  if [ ! -f $added ]; then
    # Without an admin, any client of a data node could create one.
    echo "Waiting for the first admin"
    retry has_admin
    retry attach
    touch $added
  fi
  if [ -n "$zone" ] && [ "$zone" != "$(<$added)" ]; then
    retry influxd-ctl node-labels set -nodeid "$NODE_ADDRESS" -labels "{\"zone\":\"$zone\"}"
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
  users)
    retry create_admin
    [ -z "${METRICS_USER:-}" ] || retry create_metrics_user
    ;;
  zone) read_zone ;;
  join) join ;;
  joined) [ -f $added ] && is_attached ;;
  all)
    retry create_admin
    for address in "${@:2}"; do retry influxd-ctl add-data "$address"; done
    touch /tmp/done
    idle
    ;;
  *) echo "usage: setup.sh users|zone|join|joined|all ADDRESS..." >&2; exit 2 ;;
esac
