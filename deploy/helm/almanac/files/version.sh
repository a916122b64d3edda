#!/bin/bash
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The chart's first pre-upgrade hook: refuses servers, and an image, that are too old for a rolling upgrade.
#
#   INFLUXD_CTL_BIND  the meta servers; empty if all are stopped
#   STOP              the command that stops them
set -euo pipefail

oldest=0.12.0

# Takes a version such as 1.8.11-almanac0.12.0.
is_recent() {
  [[ $1 =~ almanac([0-9]+\.[0-9]+\.[0-9]+) ]] && printf '%s\n' $oldest "${BASH_REMATCH[1]}" | sort --version-sort --check=quiet
}

refuse() {
  echo "The upgrade has changed nothing: $1."
  echo "A rolling upgrade needs meta servers of $oldest or newer. To upgrade older ones, stop them all:"
  echo "  $STOP"
  echo "Then repeat the upgrade with the new meta.image, which upgrades and starts them. Their volumes stay."
  exit 1
}

if ! is_recent "$(influxd-ctl version)"; then
  echo "The upgrade has changed nothing: meta.image is older than $oldest. Repeat it with --set meta.image=IMAGE."
  exit 1
fi
[ -n "${INFLUXD_CTL_BIND:-}" ] || exit 0

# A new pod may have to wait for the NetworkPolicy that admits it.
until members=$(influxd-ctl -timeout 10s show -o json) && [[ $members == *'"meta":[{'* ]]; do
  ((SECONDS < 30)) || refuse "the meta servers do not report their versions. Make their pods ready, and repeat it"
  sleep 2
done
while IFS='"' read -r _ _ _ version _; do
  # A server that is down has no known version, and restarts with the new image.
  [[ ${version:-unknown} == unknown ]] || is_recent "$version" || refuse "a meta server has the version $version"
done < <(grep -o '"version":"[^"]*"' <<<"${members#*'"meta":'}")
