# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Reboots the hosts one at a time. See production.md in the manual.
---
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    installs: false

- name: Follow new addresses
  ansible.builtin.import_playbook: parts/follow.yml

- name: Plan the reboots
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Order the hosts
      almanac.cluster.maintenance:
        step: order_reboots
      register: planned

- name: Reboot one host
  hosts: "{{ hostvars.localhost.planned.order | default('!all', true) }}"
  gather_facts: false
  # The failure of a batch ends the run. With any_errors_fatal, ansible-core 2.18 continues after an unreachable host.
  serial: 1
  tasks:
    - name: Hand over the floating address
      almanac.cluster.host:
        step: hand_over

    - name: Wait until its nodes may stop
      almanac.cluster.maintenance:
        step: start

    - name: Reboot
      ansible.builtin.reboot:
        reboot_command: systemctl reboot
        reboot_timeout: "{{ hostvars.localhost.planned.seconds }}"
        test_command: "{{ 'systemctl is-active haproxy' if 'almanac_balancer' in group_names else 'true' }}"

    - name: Wait until its nodes are back in service
      almanac.cluster.maintenance:
        step: end
