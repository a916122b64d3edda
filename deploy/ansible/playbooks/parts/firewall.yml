# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Runs when the meta servers can list the members, and before a new data node starts.
---
- name: Close port 8088 to strangers
  hosts: almanac_meta:almanac_data
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Find the members that the inventory lacks
      almanac.cluster.firewall:
        step: list_absent_members
      register: absent
      run_once: true

    - name: Load the rules
      almanac.cluster.firewall:
        step: load
      register: loaded

    - name: Connect to the changed hosts from each host
      almanac.cluster.firewall:
        step: probe
      register: reached

    - name: Connect to them from the admin host
      almanac.cluster.firewall:
        step: collect
      register: tested
      run_once: true

    - name: Keep the rules, or take them back
      almanac.cluster.firewall:
        step: finish
      when: loaded.is_changed | default(false)

    - name: Require that no host was shut out
      ansible.builtin.assert:
        that: tested.problems | length == 0
        fail_msg: "{{ tested.problems or 'none' }}"
        quiet: "{{ not tested.problems }}"
      when: tested is not skipped
      run_once: true
