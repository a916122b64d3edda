# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Adds a gateway to each data node of compose.yaml; name both files. See docs/containers.md.
#
# A node and its gateway share the network of an idle container, so that either can restart alone. In there, the node's
# name resolves to loopback, where the node listens. All other containers resolve it to the gateway's address.
# After a reboot, run `up` again: Docker can start a node before that container, and then does not retry.

x-container: &container
  image: ${ALMANAC_IMAGE:-almanac-meta}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-network: &network
  <<: *container
  # The node's image, so that an upgrade of Almanac leaves this container alone.
  image: ${ALMANAC_DATA_IMAGE:-docker.io/chengshiwen/influxdb:1.8.11-c1.2.0-data}
  entrypoint: [/bin/sleep, infinity]
  stop_signal: SIGKILL

x-gateway: &gateway
  <<: *container
  # The node's user, which can read its list of meta servers.
  user: "0:0"
  entrypoint: [/usr/bin/influxd-gateway, run, -config, /dev/null, -metrics, ":8090"]
  environment:
    # Not /var/lib/influxdb: the engine would copy that folder of this image into a new volume, with the wrong owner.
    INFLUXDB_META_DIR: /mnt/meta
    INFLUXDB_META_META_AUTH_ENABLED: "true"
    INFLUXDB_META_META_INTERNAL_SHARED_SECRET: ${ALMANAC_SECRET:?}
    INFLUXD_GATEWAY_META_SERVERS: meta-1:8091,meta-2:8091,meta-3:8091
    NO_PROXY: "*"
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://localhost:8090/metrics"]
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 30s

services:
  network-1:
    <<: *network
    networks: {default: {aliases: [data-1]}}
    extra_hosts: ["data-1:127.0.0.1"]
    ports: ["${ALMANAC_LISTEN_1:-127.0.0.1:8086}:8086"]
  data-1:
    network_mode: service:network-1
    ports: !reset []
    environment: {INFLUXDB_BIND_ADDRESS: "data-1:8088"}
  gateway-1:
    <<: *gateway
    network_mode: service:network-1
    command: [-hostname, data-1, -listen, "network-1:8088"]
    volumes: ["data-1:/mnt:ro"]
    depends_on: [data-1]
  network-2:
    <<: *network
    networks: {default: {aliases: [data-2]}}
    extra_hosts: ["data-2:127.0.0.1"]
    ports: ["${ALMANAC_LISTEN_2:-127.0.0.1:8186}:8086"]
  data-2:
    network_mode: service:network-2
    ports: !reset []
    environment: {INFLUXDB_BIND_ADDRESS: "data-2:8088"}
  gateway-2:
    <<: *gateway
    network_mode: service:network-2
    command: [-hostname, data-2, -listen, "network-2:8088"]
    volumes: ["data-2:/mnt:ro"]
    depends_on: [data-2]
