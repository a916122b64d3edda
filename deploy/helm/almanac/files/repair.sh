#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Removes the files that a power cut has left empty, and that would keep a data node from starting or from opening a
# shard. It also removes each tombstone file whose data file is gone, which could delete later points. Run it as the
# node's user before each start. It always exits with 0. See power_cuts.md in the manual.
#
#   influxd-repair [CONFIG]    the default is /etc/influxdb/influxdb.conf
#
# The influxd on PATH reads CONFIG, unless INFLUXDB_META_DIR and INFLUXDB_DATA_DIR are both set.
shopt -s nullglob dotglob
set -o pipefail
export LC_ALL=C

config=${1:-/etc/influxdb/influxdb.conf}
meta=${INFLUXDB_META_DIR:-}
data=${INFLUXDB_DATA_DIR:-}

log() { echo "influxd-repair: $*" >&2; }
give_up() { log "nothing was checked: $*"; exit 0; }

# dir_of SECTION: prints that section's key `dir`, given the output of `influxd config`.
dir_of() { sed -n "/^\[$1\]/,/^\[/s/^ *dir = \"\(.*\)\"$/\1/p" | sed 's/\\\(["\\]\)/\1/g'; }

# Whether the file is empty or has only zero bytes. A sound file costs no process, because a node can have thousands.
is_blank() {
  local first count
  [[ -f $1 && -r $1 && ! -L $1 ]] || return 1
  IFS= read -r -d '' -n 1 first <"$1"
  [[ -z $first ]] && count=$(tr -d '\0' <"$1" | wc -c) && ((count == 0))
}

# Without a MANIFEST, the node opens the partition's first log, and ignores the series in all other files.
has_only_first_log() {
  local file
  for file in "$1"/*; do
    # The node writes a MANIFEST under a temporary name that ends in digits.
    [[ ${file##*/} =~ ^(MANIFEST[0-9]*|L0-00000001\.tsl)$ ]] || return 1
  done
  [[ -f $1/L0-00000001.tsl ]]
}

# remove FILE REASON [ADVICE]
remove() { rm -f -- "$1" && log "removed $1, $2${3:+; $3}"; }

repair_index() {
  local partition manifest blank=()
  for partition in "$1"/*; do
    [[ ${partition##*/} != *[!0-9]* ]] || continue
    is_blank "$partition/MANIFEST" || continue
    if ! has_only_first_log "$partition"; then
      log "cannot repair $1: the MANIFEST of partition ${partition##*/} has no content, and removing it would hide" \
        "series; rebuild the index with influx_inspect buildtsi, as power_cuts.md in the manual describes"
      return
    fi
    blank+=("$partition/MANIFEST")
  done
  for manifest in "${blank[@]}"; do remove "$manifest" "which had no content"; done
}

# The node numbers a new data file after the shard's *.tsm files, and applies any tombstones of that name to it. It
# deletes *.tsm.tmp and ignores *.tsm.bad, so neither reserves a name.
remove_if_orphaned() {
  local stem=${1%.tombstone} shard=${1%/*} found advice=''
  [[ -f $1 && ${shard##*/} != *[!0-9]* && ${shard%/*} != */_series ]] || return
  # A pattern reads only the directory, so it also finds a file that the disk cannot read.
  found=("$stem".ts[m])
  ((${#found[@]} == 0)) || return
  [[ ! -e $stem.tsm.bad ]] || advice="if you recover ${stem##*/}.tsm.bad, its deleted points come back"
  remove "$1" "whose data file is gone" "$advice"
}

if [[ -z $meta || -z $data ]]; then
  # Both the output and the errors can quote secrets, so neither is logged.
  settings=$(timeout 60 influxd config -config "$config" 2>/dev/null) ||
    give_up "\`influxd config -config $config\` failed; correct that, or set INFLUXDB_META_DIR and INFLUXDB_DATA_DIR"
  meta=$(echo "$settings" | dir_of meta)
  data=$(echo "$settings" | dir_of data)
  [[ -n $meta && -n $data ]] || give_up "$config lacks [meta] dir or [data] dir"
fi

if [[ -d $data ]]; then
  resolved=$(cd -- "$data" && pwd -P) || give_up "cannot enter $data; run this script as the data node's user"
  # A running node maps the series file of each database, even if none of its shards has opened.
  if grep -qsF " $resolved/" /dev/null /proc/[0-9]*/maps; then
    give_up "a process is using $data; stop the data node first"
  fi
  for index in "$data"/*/*/[0-9]*/index/; do repair_index "${index%/}"; done
  for tombstones in "$data"/*/*/[0-9]*/*.tombstone; do remove_if_orphaned "$tombstones"; done
fi
if is_blank "$meta/client.json"; then
  remove "$meta/client.json" "which had no content" \
    "if \`influxd-ctl status\` reports this node as detached, run \`influxd-ctl add-data\` again"
fi
exit 0
