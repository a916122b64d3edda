# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Runs before any node stops, because a load balancer must then reach the others.
---
- name: Follow the hosts that have new addresses
  hosts: almanac_balancer
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Update the addresses in HAProxy
      almanac.cluster.host:
        step: follow_addresses
