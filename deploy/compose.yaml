# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Three meta servers, two data nodes with gateways, and a load balancer on one Docker host. They form a cluster by
# themselves. See docs/containers.md.
name: almanac

x-environment: &environment
  INFLUXDB_META_DIR: /var/lib/influxdb/meta
  INFLUXDB_META_JOIN: meta-1:8091,meta-2:8091,meta-3:8091
  INFLUXDB_META_AUTH_ENABLED: "true"
  INFLUXDB_META_INTERNAL_SHARED_SECRET: ${ALMANAC_SECRET:?set it to the output of openssl rand -hex 32}
  # Set only while the secret is being changed; see docs/security.md.
  INFLUXDB_META_PREVIOUS_SHARED_SECRETS: ${ALMANAC_PREVIOUS_SECRETS:-}
  # No TLS: the servers publish no port and are reachable only on this project's network.
  INFLUXDB_META_ALLOW_INSECURE: "true"
  # Docker may inject HTTP_PROXY. Requests between nodes must not use it.
  NO_PROXY: "*"
  # For `docker compose exec meta-1 influxd-ctl -auth-type jwt ...`.
  INFLUXD_CTL_SECRET: ${ALMANAC_SECRET:?}
  INFLUXD_CTL_DATA_USER: almanac
  INFLUXD_CTL_DATA_PWD_FILE: /dev/shm/almanac-password

x-scripts:
  - &shared ./helm/almanac/files:/run/setup:ro,z
  - &own ./compose:/run/compose:ro,z

x-container: &container
  image: ${ALMANAC_IMAGE:-almanac-meta}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-meta: &meta
  <<: *container
  # The script supplies the admin `almanac`, which reads the data nodes' statistics.
  entrypoint: [/bin/bash, /run/setup/account.sh, serve, /usr/bin/influxd-meta, run, -config, /dev/null]
  stop_grace_period: 15s
  healthcheck:
    test: [CMD, /usr/bin/influxd-ctl, -auth-type, jwt, health]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 30s

# For a node and its gateway. helm/almanac/files/influxdb.conf has the other settings.
x-data-environment: &data-environment
  INFLUXDB_META_DIR: /var/lib/influxdb/meta
  INFLUXDB_DATA_DIR: /var/lib/influxdb/data
  INFLUXDB_DATA_WAL_DIR: /var/lib/influxdb/wal
  INFLUXDB_HINTED_HANDOFF_DIR: /var/lib/influxdb/hh
  INFLUXDB_META_META_INTERNAL_SHARED_SECRET: ${ALMANAC_SECRET:?}
  INFLUXD_GATEWAY_META_SERVERS: meta-1:8091,meta-2:8091,meta-3:8091
  NO_PROXY: "*"

# The reference's image runs as root, which owns its volume.
x-data: &data
  <<: *container
  image: ${ALMANAC_DATA_IMAGE:-docker.io/chengshiwen/influxdb:1.8.11-c1.2.0-data}
  entrypoint: [/run/tools/ld.so, --library-path, /run/tools, /run/tools/bash, /run/compose/node.sh, run]
  # To open a repaired index, the node deletes a nonexistent file here, which fails on a read-only file system.
  working_dir: /tmp
  stop_grace_period: 60s
  tmpfs: [/tmp]
  depends_on:
    tools: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, /run/tools/ld.so, --library-path, /run/tools, /run/tools/bash, /run/compose/node.sh, check]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 10m

services:
  meta-1:
    <<: *meta
    # Compose builds the image if it is missing. The other services use the same one.
    build: {context: .., dockerfile: packaging/Containerfile}
    environment:
      <<: *environment
      INFLUXDB_HOSTNAME: meta-1
    volumes: ["meta-1:/var/lib/influxdb/meta", *shared]
  meta-2:
    <<: *meta
    environment:
      <<: *environment
      INFLUXDB_HOSTNAME: meta-2
    volumes: ["meta-2:/var/lib/influxdb/meta", *shared]
  meta-3:
    <<: *meta
    environment:
      <<: *environment
      INFLUXDB_HOSTNAME: meta-3
    volumes: ["meta-3:/var/lib/influxdb/meta", *shared]
  # Supplies the gateway and a shell to the data nodes' containers, and chooses the index type from all their volumes.
  tools:
    <<: *container
    restart: "no"
    # The owner of a new volume.
    user: "0:0"
    network_mode: none
    entrypoint:
      - /bin/bash
      - -c
      - >-
        bash /run/setup/image.sh && bash /run/setup/start.sh supply /run/tools influxd-gateway &&
        bash /run/setup/index.sh /run/tools /mnt/*
    environment:
      REMEDY: Build the image again, or set ALMANAC_IMAGE.
    volumes: ["tools:/run/tools", "data-1:/mnt/data-1:ro", "data-2:/mnt/data-2:ro", *shared]
  data-1:
    <<: *data
    environment:
      <<: *data-environment
      INFLUXDB_HOSTNAME: data-1
      INFLUXDB_BIND_ADDRESS: data-1:8088
      INFLUXDB_HTTP_BIND_ADDRESS: data-1:8086
    extra_hosts: ["data-1:127.0.0.2"]
    volumes: ["data-1:/var/lib/influxdb", "tools:/run/tools:ro", *shared, *own]
  data-2:
    <<: *data
    environment:
      <<: *data-environment
      INFLUXDB_HOSTNAME: data-2
      INFLUXDB_BIND_ADDRESS: data-2:8088
      INFLUXDB_HTTP_BIND_ADDRESS: data-2:8086
    extra_hosts: ["data-2:127.0.0.2"]
    volumes: ["data-2:/var/lib/influxdb", "tools:/run/tools:ro", *shared, *own]
  # Creates the first admin and adds the data nodes. It then idles, because `up --wait` fails if a container exits.
  setup:
    <<: *container
    entrypoint: [/bin/bash, /run/setup/setup.sh, all, "data-1:8088", "data-2:8088"]
    environment:
      INFLUXD_CTL_BIND: meta-1:8091,meta-2:8091,meta-3:8091
      INFLUXD_CTL_AUTH_TYPE: jwt
      INFLUXD_CTL_SECRET: ${ALMANAC_SECRET:?}
      ADMIN_USER: admin
      ADMIN_PASSWORD: ${ALMANAC_ADMIN_PASSWORD:?set it to the password for the user admin}
      NO_PROXY: "*"
    volumes: [*shared]
    tmpfs: ["/tmp:mode=1777"]
    depends_on:
      meta-1: &healthy {condition: service_healthy}
      meta-2: *healthy
      meta-3: *healthy
      data-1: *healthy
      data-2: *healthy
    healthcheck:
      test: [CMD, test, -f, /tmp/done]
      interval: 2s
      start_period: 2m
  balancer:
    <<: *container
    # With a listener for IPv6, HAProxy would not start on a kernel that lacks it.
    entrypoint:
      - /bin/bash
      - -c
      - test -e /proc/net/if_inet6 && export ALMANAC_IPV6=1; exec /usr/sbin/haproxy -W -db -f /run/compose/haproxy.cfg
    ports: ["${ALMANAC_LISTEN_1:-127.0.0.1:8086}:8086", "${ALMANAC_LISTEN_2:-127.0.0.1:8186}:8086"]
    volumes: [*own]
    depends_on:
      setup: *healthy
    healthcheck:
      test: [CMD, curl, --fail, --silent, --noproxy, "*", "http://127.0.0.1:8086/ready"]
      interval: 2s
      start_period: 2m

volumes:
  meta-1:
  meta-2:
  meta-3:
  data-1:
  data-2:
  tools:
