# shellcheck shell=bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# What the programs of tests/soak share; they run it with `source`, in the sources' root.

# soak_begin NAME TARGETS -- [--minutes N] [--seed S]: sets minutes, seed and state (build/soak/NAME, where the next seed is
# kept, so that a run goes on where the last one ended), builds the targets, and begins a part of $state/log.
soak_begin() {
  local name=$1; shift
  local -a targets=()
  while [ "$1" != -- ]; do targets+=("$1"); shift; done
  shift
  minutes=60 seed='' state=build/soak/$name
  while [ $# -gt 1 ]; do
    case $1 in --minutes) minutes=$2 ;; --seed) seed=$2 ;; *) break ;; esac
    shift 2
  done
  [ $# -eq 0 ] || { echo "usage: ./dev soak $name [--minutes N] [--seed S]" >&2; exit 2; }
  mkdir -p "$state"
  [ -n "$seed" ] || seed=$(cat "$state/next" 2>/dev/null || echo 1)
  if [ ${#targets[@]} -gt 0 ]; then
    [ -f build/release/build.ninja ] || cmake --preset release >&2
    cmake --build build/release --target "${targets[@]}" >&2
  fi
  echo "# $(git rev-parse --short HEAD), from seed $seed, $minutes minutes, $(date -u +%FT%TZ)" | tee -a "$state/log"
}

# soak NAME TEST [--minutes N] [--seed S]: runs tests/crash/TEST.py for that long. The next run takes the seed after this one's,
# or the same again if this one failed.
soak() {
  local name=$1 test=$2 status=0
  shift 2
  soak_begin "$name" influxd-meta influxd-ctl fault_tracer -- "$@"
  # Each part of a test has its share of the time, and some need less: what they leave goes to the next seed.
  local end=$((SECONDS + 60 * minutes)) left=$minutes
  while [ $status -eq 0 ] && [ "$left" -gt 0 ]; do
    local began=$SECONDS
    python3 -B "tests/crash/$test.py" --bin build/release/bin --tracer build/release/tests/fault_tracer \
      --minutes "$left" --seed "$seed" 2>&1 | tee -a "$state/log" || status=$?
    # What can't run here would be skipped for an hour.
    if [ $status -eq 77 ]; then
      [ $((SECONDS - began)) -ge 5 ] || exit 77
      status=0
    fi
    [ $status -ne 0 ] || seed=$((seed + 1))
    echo "$seed" >"$state/next"
    left=$(((end - SECONDS) / 60))
  done
  exit $status
}
