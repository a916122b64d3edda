#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Starts a data node of the chart or of the Compose file, whose image may have nothing but influxd.
#
#   supply FOLDER [PROGRAM...]  in Almanac's image: copies Bash, the programs below and the PROGRAMs, with their
#                               libraries and their loader
#   run FOLDER COMMAND...       in the node's image: runs repair.sh with those programs, and then becomes COMMAND, with
#                               the index type that index.sh has written to FOLDER
#
# In any image, a supplied program runs as: FOLDER/ld.so --library-path FOLDER FOLDER/PROGRAM
verb=${1:-} folder=${2:-}
programs=(bash grep rm sleep tr wc)

supply() {
  local paths libraries sums
  set -eo pipefail
  paths=$(type -P "${programs[@]}" "$@") || { echo "start.sh: this image lacks one of: $*" >&2; exit 1; }
  mapfile -t paths <<<"$paths"
  mapfile -t libraries < <(ldd "${paths[@]}" | sed -n 's|^\s[^/]*\(/\S*\) (0x.*|\1|p' | sort -u)
  sums=$(cksum "${paths[@]}" "${libraries[@]}")
  # Compose repeats this step while nodes use the files.
  [[ ! -f $folder/complete || $(<"$folder/complete") != "$sums" ]] || return 0
  cp --remove-destination "${paths[@]}" "${libraries[@]}" "$folder"
  mv "$folder"/ld-* "$folder/ld.so"
  "$folder/ld.so" --library-path "$folder" "$folder/bash" -c :
  # After a power cut, Docker restarts a node without this step.
  sync "$folder"/* "$folder"
  echo "$sums" >"$folder/complete"
}

# shellcheck disable=SC1091,SC2123,SC2317
repair() (
  PATH=/nonexistent
  command_not_found_handle() { exec "$folder/ld.so" --library-path "$folder" "$folder/$1" "${@:2}"; }
  source "${0%/*}/repair.sh"
)

case $verb:$folder in
  supply:/*) supply "${@:3}" ;;
  run:/*)
    trap 'exit 143' TERM  # PID 1 ignores a signal that has no handler.
    repair
    if [[ -z ${INFLUXDB_DATA_INDEX_VERSION:-} && -f $folder/index-version ]]; then
      INFLUXDB_DATA_INDEX_VERSION=$(<"$folder/index-version")
      export INFLUXDB_DATA_INDEX_VERSION
    fi
    exec "${@:3}"
    ;;
  *) echo "usage: start.sh supply FOLDER [PROGRAM...] | run FOLDER COMMAND..." >&2; exit 2 ;;
esac
