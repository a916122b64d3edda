#!/bin/sh
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Stands in for Telegraf, which Debian lacks: writes points with the [[outputs.influxdb]] settings of its configuration.
#
#   telegraf --config FILE [--once]
set -eu
config=$2
values() { sed -n "s/^ *$1 = //p" "$config" | tr -d '[]"' | tr , ' '; }
write() {
  for url in $(values urls); do
    curl -fsS --cacert "$(values tls_ca)" --user "$(values username):$(values password)" \
      "$url/write?db=$(values database)&consistency=$(values write_consistency)" -d 'mem,host=admin used=1i' && return
  done
}
write
[ "${3:-}" != --once ] || exit 0
while sleep 10; do write || true; done
