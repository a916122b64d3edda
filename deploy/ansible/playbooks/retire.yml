# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Drains and removes the host that `almanac_retire` names. See production.md in the manual.
---
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    installs: false

- name: Follow new addresses
  ansible.builtin.import_playbook: parts/follow.yml

- name: Drain the host
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Move its shards to the other nodes
      almanac.cluster.cluster:
        step: drain
      register: drained

- name: Take it out of one load balancer
  hosts: "{{ hostvars.localhost.drained.balancers | default('!all', true) }}"
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  tasks:
    - name: Configure HAProxy
      almanac.cluster.host:
        step: balance
        keeps_check: true

- name: Remove the host
  hosts: "{{ hostvars.localhost.drained.host | default('!all', true) }}"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Hand over the floating address
      almanac.cluster.host:
        step: hand_over

    - name: Remove its nodes from the cluster
      almanac.cluster.cluster:
        step: remove

    - name: Stop its services, and delete their secrets
      almanac.cluster.host:
        step: retire

- name: Shut the host out
  hosts: almanac_data
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Close port 8088 to its addresses
      almanac.cluster.firewall:
        step: forget
      when: surveyed.admitted is not none
