#!/bin/sh
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The image's /entrypoint.sh. It runs its arguments as a command; flags alone are for influxd-meta. Charts that were
# written for the reference's image call it by this path.
set -eu

case ${1:--} in -*) set -- influxd-meta "$@" ;; esac

# A ~/.influxdb/influxdb-meta.conf on the volume must not take the place of the mounted configuration.
export INFLUXDB_META_CONFIG_PATH="${INFLUXDB_META_CONFIG_PATH:-/etc/influxdb/influxdb-meta.conf}"

# Without a hostname the server would advertise localhost, which no other container can reach.
export INFLUXD_DEFAULT_HOSTNAME="${INFLUXD_DEFAULT_HOSTNAME:-$(uname -n)}"

exec "$@"
