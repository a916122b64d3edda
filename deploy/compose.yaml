# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Three meta servers on one Docker host. They form a cluster by themselves. See docs/containers.md.
name: almanac

x-environment: &environment
  INFLUXDB_META_DIR: /var/lib/influxdb/meta
  INFLUXDB_META_JOIN: meta-1:8091,meta-2:8091,meta-3:8091
  INFLUXDB_META_AUTH_ENABLED: "true"
  INFLUXDB_META_INTERNAL_SHARED_SECRET: ${ALMANAC_SECRET:?set it to the output of openssl rand -hex 32}
  # Set only while the secret is being changed; see docs/security.md.
  INFLUXDB_META_PREVIOUS_SHARED_SECRETS: ${ALMANAC_PREVIOUS_SECRETS:-}
  INFLUXDB_META_NEW_USER_RIGHTS: none
  # No TLS: the servers publish no port and are reachable only on this project's network.
  INFLUXDB_META_ALLOW_INSECURE: "true"
  # Docker may inject HTTP_PROXY. Requests between nodes must not use it.
  NO_PROXY: "*"
  # For `docker compose exec meta-1 influxd-ctl -auth-type jwt ...`.
  INFLUXD_CTL_SECRET: ${ALMANAC_SECRET:?}

x-meta: &meta
  image: ${ALMANAC_IMAGE:-almanac-meta}
  entrypoint: [/usr/bin/influxd-meta, run, -config, /dev/null]
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test: [CMD, /usr/bin/influxd-ctl, -auth-type, jwt, health]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 30s

services:
  meta-1:
    <<: *meta
    environment:
      <<: *environment
      INFLUXDB_HOSTNAME: meta-1
    volumes: ["meta-1:/var/lib/influxdb/meta"]
  meta-2:
    <<: *meta
    environment:
      <<: *environment
      INFLUXDB_HOSTNAME: meta-2
    volumes: ["meta-2:/var/lib/influxdb/meta"]
  meta-3:
    <<: *meta
    environment:
      <<: *environment
      INFLUXDB_HOSTNAME: meta-3
    volumes: ["meta-3:/var/lib/influxdb/meta"]

volumes:
  meta-1:
  meta-2:
  meta-3:
