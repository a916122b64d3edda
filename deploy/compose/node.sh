#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Runs a data node and its gateway in one container of the Compose file. Two containers would have to share a network,
# and an engine that restarts them in the wrong order gives up on one.
#
#   run      starts the gateway, and becomes the node
#   check    succeeds if both respond
#
# In the container, the node's name resolves to loopback. That leaves port 8088 of the container's address to the gateway.
tools=/run/tools
config=/run/setup/influxdb.conf
loader=("$tools/ld.so" --library-path "$tools")
start=("${loader[@]}" "$tools/bash" /run/setup/start.sh)

supplied() { "${loader[@]}" "$tools/$1" "${@:2}"; }

case ${1:-} in
  run)
    # PID 1 ignores a signal that has no handler.
    trap 'exit 143' TERM
    # Without a pause, the load balancer can miss a restart, and send queries to a node that lacks points.
    supplied sleep 3 &
    wait
    while :; do
      supplied influxd-gateway run -config $config -listen "$HOSTNAME:8088" -metrics :8090
      supplied sleep 1
    done &
    exec "${start[@]}" run $tools /usr/bin/influxd run -config $config
    ;;
  check) "${start[@]}" ping && : <>/dev/tcp/127.0.0.1/8090 ;;
  *) echo "usage: node.sh run | check" >&2; exit 2 ;;
esac
