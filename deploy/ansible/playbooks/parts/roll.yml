# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Updates the running nodes of one `node_type`, meta or data, one at a time.
---
- name: Plan the restarts of type {{ node_type }}
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Order the hosts that have changes
      almanac.cluster.maintenance:
        step: order_updates
        service: "{{ node_type }}"
      register: planned

- name: Update one node of type {{ node_type }}
  hosts: "{{ hostvars.localhost.planned.order | default('!all', true) }}"
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  tasks:
    - name: Wait until the node may stop
      almanac.cluster.maintenance:
        step: start
        service: "{{ node_type }}"
      when: compared[node_type].is_serving and compared[node_type].changes | length > 0

    - name: Update and restart the node
      almanac.cluster.host:
        step: update
        service: "{{ node_type }}"
      when: compared[node_type].is_serving and compared[node_type].changes | length > 0

    - name: Wait until the node is back in service
      almanac.cluster.maintenance:
        step: end
        service: "{{ node_type }}"
