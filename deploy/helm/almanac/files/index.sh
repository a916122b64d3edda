#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Chooses the index type of the data nodes on the VOLUMEs, and writes it to FOLDER/index-version for start.sh. A new
# cluster gets tsi1. An existing one keeps its type, because a database with both types refuses every DELETE.
#
#   index.sh FOLDER VOLUME...
#
# Without shards on the VOLUMEs, it asks the cluster at INFLUXD_CTL_BIND. Leave that unset if they are all its volumes.
set -euo pipefail
shopt -s nullglob dotglob

[[ $# -ge 2 ]] || { echo "usage: index.sh FOLDER VOLUME..." >&2; exit 2; }
file=$1/index-version volumes=("${@:2}")

# PID 1 ignores a signal that has no handler.
trap 'exit 143' TERM

# Only a shard with tsi1 has the folder `index`.
of_shards() {
  local volume shard found=
  for volume in "${volumes[@]}"; do
    for shard in "$volume"/data/*/*/[0-9]*/; do
      [[ $shard != "$volume"/data/*/_series/* ]] || continue
      [[ ! -d $shard/index ]] || { echo tsi1; return; }
      found=inmem
    done
  done
  echo "$found"
}

# `setup.sh join` labels each node with its type. Shards without any such label are from 0.11.0, which used inmem.
of_cluster() {
  local nodes shards
  # The shards come first, so that a node that joins meanwhile is seen with its label.
  shards=$(influxd-ctl show-shards -o json) && nodes=$(influxd-ctl show -v -o json) || return
  # A server that is in no cluster lists no members, which proves nothing.
  [[ $nodes == *'"meta":[{'* ]] || return
  if [[ $nodes =~ \"index-version\":\"(inmem|tsi1)\" ]]; then
    echo "${BASH_REMATCH[1]}"
  elif [[ $shards == *'"owners"'* ]]; then
    echo inmem
  else
    echo tsi1
  fi
}

type=${INFLUXDB_DATA_INDEX_VERSION:-$(of_shards)}
[[ -n $type || ! -s $file ]] || type=$(<"$file")
if [[ -z $type && -n ${INFLUXD_CTL_BIND:-} ]]; then
  until type=$(of_cluster); do sleep 2; done
fi
echo "${type:=tsi1}" >"$file.new"
# After a power cut, Docker restarts a node without this step.
sync "$file.new"
mv "$file.new" "$file"
sync "$1"
echo "The index type is $type"
