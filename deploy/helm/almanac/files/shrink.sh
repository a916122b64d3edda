#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The chart's pre-upgrade hook: takes the nodes whose pods the upgrade will delete out of the cluster. It can be
# repeated at any point, because it acts only on what the cluster lists.
#
#   DATA_NODES, META_NODES  the addresses of the nodes that leave
#   DATA_REPLICAS           how many data nodes stay
#   TIMEOUT_SECONDS         when to give up; a drain continues after that
#   TOOL                    how the operator runs influxd-ctl
set -euo pipefail

# The readiness probe needs two failures, 2 s apart, and kube-proxy then needs a moment.
service_delay=15
data=() meta=()

left() { echo $((TIMEOUT_SECONDS > SECONDS ? TIMEOUT_SECONDS - SECONDS : 1)); }
ctl() { timeout "$(left)" influxd-ctl "$@"; }

retry() {
  until "$@"; do
    [ "$(left)" -gt 3 ] || return 1
    sleep 2
  done
}

give_up() {
  local node
  echo
  echo "The upgrade has changed no pod: $1."
  echo "Repeat the upgrade; or first remove the nodes yourself:"
  for node in "${data[@]}"; do echo "  $TOOL drain -y -wait 24h $node"; done
  for node in "${data[@]}"; do echo "  $TOOL remove-data $node"; done
  for node in "${meta[@]}"; do echo "  $TOOL remove-meta -y $node"; done
  exit 1
}

# As give_up, once the cluster may have changed.
give_up_midway() {
  local node
  (give_up "$1") || true
  echo "To keep the nodes instead:"
  for node in $DATA_NODES; do echo "  $TOOL add-data $node && $TOOL drain -cancel $node"; done
  for node in $META_NODES; do echo "  $TOOL add-meta $node"; done
  exit 1
}

# Keeps the nodes that the cluster still lists. A server that is in no cluster lists none, which proves nothing.
find_members() {
  local node
  members=$(ctl show -v) && [[ ${members#*Meta Nodes} == *$'\n'[0-9]* ]] || return
  data=() meta=()
  for node in $DATA_NODES; do if grep -qwF "$node" <<<"$members"; then data+=("$node"); fi; done
  for node in $META_NODES; do if grep -qwF "$node" <<<"$members"; then meta+=("$node"); fi; done
}

# A plan leaves out the shards of a running job, such as the drain of an earlier attempt, so wait for that job.
can_drain() {
  local jobs planned
  while jobs=$(ctl jobs -o json); ! planned=$(ctl drain -dry-run "$1" 2>&1); do
    if [[ $jobs != *'"state":"running"'* ]] || [ "$(left)" -le 6 ]; then
      echo "$planned"
      return 1
    fi
    sleep 5
  done
}

plan() {
  local node most
  for node in "${data[@]}"; do
    # Its files or its handoff queues may hold points that no other node has.
    if grep -wF "$node" <<<"$members" | grep -qwE 'down|hung|refused'; then give_up "data node $node is down"; fi
    can_drain "$node" || give_up "data node $node cannot be drained now"
  done
  # The plan for one node counts on the others that leave.
  if [ ${#data[@]} -gt 1 ]; then
    most=$(ctl show-shards -o json | { grep -o '"replica-n":[0-9]*' || true; } | cut -d: -f2 | sort -n | tail -1) ||
      give_up "the shards cannot be listed"
    [ "${most:-0}" -le "$DATA_REPLICAS" ] ||
      give_up "a retention policy needs $most data nodes; lower its replication factor or min-replicas"
  fi
  for node in "${meta[@]}"; do
    ctl remove-meta -dry-run "$node" || give_up "meta server $node cannot be removed"
  done
}

drain() {
  local node
  # Starts all drains before it waits for one.
  for node in "${data[@]:1}"; do ctl drain -y "$node" || true; done
  for node in "${data[@]}"; do ctl drain -y -wait "$(left)s" "$node" || return; done
  # A node can have received shards from a plan that preceded its mark.
  for node in "${data[@]}"; do [[ $(ctl drain -dry-run -o json "$node") == *'"move-count":0,'* ]] || return; done
}

# Succeeds when the cluster lists none of the nodes. The outcome of a removal that timed out is unknown.
remove() {
  local node
  find_members || return
  for node in "${data[@]}"; do ctl remove-data "$node" || return; done
  for node in "${meta[@]}"; do ctl remove-meta -y "$node" || return; done
  find_members && [ $((${#data[@]} + ${#meta[@]})) = 0 ]
}

read -ra data <<<"$DATA_NODES"
read -ra meta <<<"$META_NODES"
retry find_members || give_up "the meta servers do not respond"
plan
if [ ${#data[@]} -gt 0 ]; then
  retry drain || give_up_midway "the drain has not ended within $TIMEOUT_SECONDS s, and continues"
  [ "$(left)" -gt $service_delay ] || give_up_midway "too little time is left to remove the drained nodes"
  echo "Waiting until the drained nodes get no more clients"
  sleep $service_delay
fi
retry remove || give_up_midway "the nodes were not removed within $TIMEOUT_SECONDS s"
