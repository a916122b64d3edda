# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# The checks with which every playbook begins. `installs` adds those of the release.
---
- name: Check the inventory
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  check_mode: false
  tasks:
    - name: Check the groups, variables and files
      almanac.cluster.admin:
        step: check_inventory
        installs: "{{ installs }}"

- name: Check the hosts
  hosts: almanac_meta:almanac_data:almanac_balancer
  gather_facts: false
  any_errors_fatal: true
  check_mode: false
  tasks:
    - name: Send modules through a pipe, so that no secret is stored in a temporary file
      ansible.builtin.set_fact:
        ansible_pipelining: true
        ansible_python_interpreter: "{{ ansible_python_interpreter | default('/usr/bin/python3') }}"

    - name: Check names, clocks and secrets
      almanac.cluster.host:
        step: survey
        installs: "{{ installs }}"
      register: surveyed

    - name: Check that the hosts make one cluster
      almanac.cluster.admin:
        step: check_members
        installs: "{{ installs }}"
      run_once: true
