#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Runs a data node and its gateway in one container of the Compose file. Two containers would have to share a network,
# and an engine that restarts them in the wrong order gives up on one.
#
#   run      runs both until the node ends, and exits with its status; SIGTERM stops the node first
#   check    succeeds if the node responds through its gateway
#
# In the container, the node's name resolves to 127.0.0.2. That leaves the ports of the container's address, and of
# localhost, to the gateway.
tools=/run/tools
config=/run/setup/influxdb.conf

become() { exec "$tools/ld.so" --library-path "$tools" "$tools/$1" "${@:2}"; }

keep_gateway() {
  trap 'kill $! 2>/dev/null; wait; exit' TERM
  while :; do
    become influxd-gateway run -config $config -listen "$HOSTNAME:8088" -metrics :8090 \
      -http-listen "$HOSTNAME:8086,8086" -http-node 127.0.0.2:8086 &
    wait
    become sleep 1 &
    wait
  done
}

run() {
  local keeper node status
  keep_gateway &
  keeper=$!
  become bash /run/setup/start.sh run $tools /usr/bin/influxd run -config $config &
  node=$!
  trap 'kill $node 2>/dev/null' TERM
  # A signal also ends `wait`.
  while wait $node; status=$?; kill -0 $node 2>/dev/null; do :; done
  kill $keeper
  wait $keeper
  exit $status
}

check() {
  local status
  exec 3<>/dev/tcp/127.0.0.1/8086 && printf 'GET /ping HTTP/1.0\r\n\r\n' >&3 && read -rt 5 _ status _ <&3 &&
    [[ $status == 204 ]]
}

case ${1:-} in
  run | check) "$1" ;;
  *) echo "usage: node.sh run | check" >&2; exit 2 ;;
esac
