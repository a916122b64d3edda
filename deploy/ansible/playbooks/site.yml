# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Installs the cluster, or brings it to the state of the inventory. See production.md in the manual.
---
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: parts/survey.yml
  vars:
    installs: true

- name: Check the ports
  hosts: almanac_meta:almanac_data:almanac_balancer
  gather_facts: false
  any_errors_fatal: true
  check_mode: false
  tasks:
    - name: Check that no host has a dynamic address
      almanac.cluster.firewall:
        step: check_addresses
      run_once: true

    - name: Check that the data hosts can close port 8088
      almanac.cluster.firewall:
        step: check_support
        may_install: "{{ not ansible_check_mode }}"

    - name: Let new hosts connect to port 8088
      almanac.cluster.firewall:
        step: admit
      when: surveyed.admitted is not none and not ansible_check_mode

    - name: Listen on the ports of services that are not installed yet
      almanac.cluster.host:
        step: open_ports
      when: surveyed.unused_ports | length > 0

    - name: Connect from each host
      almanac.cluster.host:
        step: probe
      register: probed

    - name: Connect from the admin host
      almanac.cluster.admin:
        step: probe
      register: all_probed
      run_once: true

    - name: Stop listening
      almanac.cluster.host:
        step: close_ports
      when: surveyed.unused_ports | length > 0

    - name: Require every connection
      ansible.builtin.assert:
        that: all_probed.problems | length == 0
        fail_msg: "{{ all_probed.problems or 'none' }}"
        quiet: "{{ not all_probed.problems }}"
      run_once: true

- name: Prepare the admin host
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Provide the tool, secrets and certificates, and check the settings
      almanac.cluster.admin:
        step: prepare

- name: Start new and stopped meta servers
  hosts: almanac_meta:almanac_data
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Compare each host with the inventory
      almanac.cluster.host:
        step: compare
      register: compared

    # Before any node starts, because one that fails to start may need influx_inspect.
    - name: Install influx and influx_inspect, if they are next to influxd
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: /usr/local/bin/{{ item | basename }}
        mode: "0755"
      loop: "{{ compared.tools | default([]) }}"

    - name: Start the meta servers
      almanac.cluster.host:
        step: start
        service: meta
      when: compared.meta is defined

    - name: Add the meta servers
      almanac.cluster.cluster:
        step: add_servers
      register: listed
      run_once: true

- name: Close port 8088
  ansible.builtin.import_playbook: parts/firewall.yml

- name: Prepare one load balancer for nodes without gateways
  hosts: almanac_balancer
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  tasks:
    - name: Let HAProxy check /ping, if the gateways are turned off
      almanac.cluster.host:
        step: check_only_pings

- name: Start new and stopped data nodes
  hosts: almanac_data
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Start the data nodes
      almanac.cluster.host:
        step: start
        service: data

    - name: Add the data nodes
      almanac.cluster.cluster:
        step: add_nodes
      run_once: true

- name: Follow new addresses
  ansible.builtin.import_playbook: parts/follow.yml

- name: Update the meta servers
  ansible.builtin.import_playbook: parts/roll.yml
  vars:
    node_type: meta

- name: Update the data nodes
  ansible.builtin.import_playbook: parts/roll.yml
  vars:
    node_type: data

- name: Fill the cluster
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Restore the backup if one is named, and create the database and the users
      almanac.cluster.cluster:
        step: fill

- name: Set up one load balancer
  hosts: almanac_balancer
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  tasks:
    - name: Configure HAProxy
      almanac.cluster.host:
        step: balance

- name: Set up the floating address
  hosts: almanac_balancer
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Configure keepalived
      almanac.cluster.host:
        step: configure_floating

    - name: Start keepalived
      almanac.cluster.host:
        step: start_floating

- name: Schedule the backups
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Make the first backup, and schedule one for every night
      almanac.cluster.cluster:
        step: schedule_backup

# After all changes, so that one faulty route does not leave the cluster without its other load balancers or backups.
- name: Check the load balancers
  hosts: almanac_balancer
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check that each reaches every node
      almanac.cluster.host:
        step: check_backends

    - name: Find the holder of the floating address
      almanac.cluster.host:
        step: check_floating
      register: floated

- name: Finish
  hosts: localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check the status, a write and a query
      almanac.cluster.cluster:
        step: verify
      register: verified

    - name: Print the addresses
      ansible.builtin.debug:
        msg: "{{ verified.summary }}"
      when: verified is not skipped
