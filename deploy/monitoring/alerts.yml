# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
#
# Prometheus alert rules for Almanac. Scrape each cluster as one job whose name starts with "almanac".
# See "Alerts and dashboard" in monitoring.md.
groups:
  - name: almanac
    rules:
      # The scrape status of Almanac's servers. A job with another name counts for a day after its last good scrape.
      - record: instance:almanac_up
        expr: up and on (job) (up{job=~"almanac.*"} or last_over_time(almanac_build_info[1d]))

      # Every server reports data nodes, shards and jobs. These rules take the leader's report, because an isolated
      # server's is outdated. Without a leader they take the most favorable one.
      - record: job:almanac_data_node_up
        expr: >-
          max by (job, id, address) (almanac_data_node_up and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or on (job) max by (job, id, address) (almanac_data_node_up)
      - record: job:almanac_data_node_hung
        expr: >-
          min by (job, id, address) (almanac_data_node_hung and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or on (job) min by (job, id, address) (almanac_data_node_hung)
      - record: job:almanac_data_node_maintenance
        expr: >-
          max by (job, id, address) (almanac_data_node_maintenance and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or on (job) max by (job, id, address) (almanac_data_node_maintenance)
      - record: job:almanac_data_node_gateway
        expr: >-
          max by (job, id, address) (almanac_data_node_gateway and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or on (job) max by (job, id, address) (almanac_data_node_gateway)
      - record: job:almanac_shards
        expr: >-
          min by (job, health) (almanac_shards and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or on (job) min by (job, health) (almanac_shards)
      - record: job:almanac_job_stalled_seconds
        expr: >-
          min by (job) (almanac_job_stalled_seconds and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or on (job) min by (job) (almanac_job_stalled_seconds)
      - record: job:almanac_shards_compared
        expr: >-
          min by (job, result) (almanac_shards_compared and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or on (job) min by (job, result) (almanac_shards_compared)
      # The verdict of influxd-ctl status. An isolated server reports "critical", so the leader's is the lowest.
      - record: job:almanac_cluster_verdict
        expr: min by (job) (almanac_cluster_verdict)

      - alert: AlmanacClusterCritical
        expr: job:almanac_cluster_verdict == 2
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The status of {{ $labels.job }} is critical"
          description: The cluster has no quorum, or points cannot be read. The command gives the reasons and the next steps.
          command: influxd-ctl status

      - alert: AlmanacClusterWarning
        expr: job:almanac_cluster_verdict == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The status of {{ $labels.job }} has warnings"
          description: The command gives the reasons and the next steps.
          command: influxd-ctl status

      # The second operand keeps the alert firing when no server responds.
      - alert: AlmanacNoLeader
        expr: max by (job) (almanac_raft_has_leader or 0 * instance:almanac_up) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No reachable meta server of {{ $labels.job }} knows a leader"
          description: >-
            The metadata cannot change, so writes that need a new shard group fail. Start or reconnect a majority of
            the meta servers.
          command: influxd-ctl health

      # Silent while the servers that are down for maintenance account for all failed scrapes.
      - alert: AlmanacServerDown
        expr: >-
          instance:almanac_up == 0
          unless on (job) sum by (job) (1 - instance:almanac_up) <= max by (job) (almanac_servers_down_for_maintenance)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Meta server {{ $labels.instance }} cannot be scraped"
          description: >-
            If the command lists the server as down, start it. Otherwise, check Prometheus's credentials and the
            server's certificate.
          command: influxd-ctl raft

      # The playbook's prometheus.yml has this job, which scrapes HAProxy's own exporter on the clients' port.
      - alert: AlmanacLoadBalancerDown
        expr: up{job=~"haproxy-almanac.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Load balancer {{ $labels.instance }} cannot be scraped"
          description: >-
            Run the command on that host. If HAProxy runs, check its certificate, and that Prometheus has the password
            that the playbook last saw in prometheus.secret.
          command: systemctl status haproxy

      - alert: AlmanacLoadBalancerWithoutNodes
        expr: max by (job, instance) (haproxy_backend_active_servers{job=~"haproxy-almanac.*",proxy="data"}) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Load balancer {{ $labels.instance }} has no data node"
          description: >-
            Its clients get the status 503. If the command lists running nodes, check the names, the firewalls and the
            CA on the load balancer's host.
          command: influxd-ctl status

      # With a floating address, each running keepalived calls this frontend of its HAProxy once a second.
      - alert: AlmanacKeepalivedStopped
        expr: >-
          max by (job, instance)
          (changes(haproxy_frontend_connections_total{job=~"haproxy-almanac.*",proxy="data-monitor"}[1m])) == 0
          and on (job, instance) up == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "keepalived does not run on load balancer {{ $labels.instance }}"
          description: That host cannot take the floating address. Run the command there.
          command: systemctl status almanac-keepalived

      # This job of the playbook scrapes whichever load balancer holds the floating address.
      - alert: AlmanacFloatingAddressDown
        expr: up{job=~"floating-almanac.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No load balancer serves the floating address {{ $labels.instance }}"
          description: Clients that use this address cannot write or read. Run the command on each load balancer.
          command: systemctl status haproxy almanac-keepalived

      # Without targets, no other rule can fire. A job that has gone is named for a day.
      - alert: AlmanacTargetsMissing
        expr: >-
          group by (job) (last_over_time(instance:almanac_up[1d])) unless on (job) up
          or on () absent(instance:almanac_up)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus has no meta server to scrape{{ with $labels.job }} in {{ . }}{{ end }}"
          description: No other alert watches that cluster. Check the job's targets and its service discovery.
          command: promtool check config /etc/prometheus/prometheus.yml

      # Silent while failed scrapes account for all unreachable members: AlmanacServerDown reports those.
      - alert: AlmanacMemberUnreachable
        expr: >-
          max by (job, address) (almanac_raft_peer_active) == 0
          and on (job) sum by (job) (1 - almanac_raft_peer_active) > sum by (job) (1 - instance:almanac_up)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The leader cannot reach meta server {{ $labels.address }}"
          description: Check that the server runs, and check its Raft port, its clock and raft-shared-secret.
          command: influxd-ctl raft

      - alert: AlmanacMemberLagging
        expr: max by (job, address) (almanac_raft_peer_lag_entries and almanac_raft_peer_active == 1) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Meta server {{ $labels.address }} is {{ $value | printf \"%.0f\" }} log entries behind the leader"
          description: Its clients see outdated metadata. Check the server's disk and network.
          command: influxd-ctl raft

      - alert: AlmanacFrequentElections
        expr: max by (job) (changes(almanac_raft_term[15m])) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} held at least {{ $value }} elections in 15 minutes"
          description: Commands wait during each election. Look for slow disks, lost packets and overloaded hosts.
          command: influxd-ctl raft

      # A quarter of the default election-timeout.
      - alert: AlmanacSlowDisk
        expr: histogram_quantile(0.99, rate(almanac_log_sync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of meta server {{ $labels.instance }} is slow"
          description: >-
            More than 1% of the Raft log's writes take over 250 ms. Move other work off the disk of [meta] dir, or use
            a faster one.
          command: "influxd-ctl -bind {{ $labels.instance }} health"

      - alert: AlmanacDiskStalled
        expr: almanac_raft_disk_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of meta server {{ $labels.instance }} is full or hangs"
          description: The server cannot store changes. Free space or repair the volume; it resumes without a restart.
          command: "influxd-ctl -bind {{ $labels.instance }} health"

      - alert: AlmanacDataNodeDown
        expr: job:almanac_data_node_up == 0 unless job:almanac_data_node_maintenance == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} is down"
          description: Start the node. If it is lost, restore its replicas with influxd-ctl heal.
          command: influxd-ctl show -v

      # A node that is back within seconds never counts as down for long enough.
      - alert: AlmanacDataNodeRestarting
        expr: >-
          max by (job, id, address) (increase(almanac_data_node_restarts_total[30m])) >= 3
          unless max_over_time(job:almanac_data_node_maintenance[30m]) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} keeps restarting"
          description: It has restarted at least three times in 30 minutes. Check its log, and whether it runs out of memory.
          command: influxd-ctl events -action data-node -since 1h

      # If the redirect outlasts its gateway, the node counts as down instead.
      - alert: AlmanacGatewayLost
        expr: >-
          (job:almanac_data_node_gateway == 0 and max_over_time(job:almanac_data_node_gateway[7d]) == 1
            and job:almanac_data_node_up == 1)
          unless job:almanac_data_node_maintenance == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} has lost its gateway"
          description: >-
            Queries that read this node can be wrong. Check the unit influxd-gateway on its host. If you have removed
            the gateway, silence this alert for a week.
          command: influxd-ctl status

      - alert: AlmanacGatewaySilent
        expr: max by (job, id, address) (almanac_data_node_gateway_silent) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} has a gateway that does not reach the leader"
          description: The gateway serves reads even if its node lacks points. Its log names the cause.
          command: influxd-ctl status

      - alert: AlmanacDataNodeHung
        expr: job:almanac_data_node_hung == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} hangs"
          description: It responds, but does not list its shards, so its queries and writes probably hang too. Restart it.
          command: influxd-ctl status

      # Only the leader reports the workload. The window bridges a change of leader, which needs two samples for a rate.
      - alert: AlmanacWritesFailing
        expr: max by (job, id, address) (last_over_time(almanac_data_node_failed_writes_per_second[90s])) > 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} fails {{ $value | printf \"%.2f\" }} writes per second"
          description: The node cannot store valid points. Check its disk and its log.
          command: influxd-ctl status

      - alert: AlmanacHandoffBacklog
        expr: max by (job, id, address) (last_over_time(almanac_data_node_handoff_bytes[90s])) > 1024 * 1024
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} has {{ $value | humanize1024 }}B of undelivered handoff"
          description: >-
            Queries on the receiving nodes miss these points, and a full queue drops further ones. Start the
            receivers, or check the network between the nodes.
          command: influxd-ctl status

      # A node grows quickly while it receives shards, so the rule waits until no copy is left in its six hours.
      - alert: AlmanacDataNodeFilling
        expr: >-
          (max by (job, id, address) (predict_linear(almanac_data_node_bytes[6h], 3 * 86400)
            and on (job, instance) almanac_raft_role{role="leader"} == 1)
          > max by (job, id, address) (almanac_data_node_capacity_bytes))
          unless on (job) (increase(almanac_job_uploaded_bytes_total[6h]) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Data node {{ $labels.address }} will reach its capacity within three days"
          description: >-
            This follows from its growth in the last six hours. Find the database that grows, and then delete points,
            shorten a retention policy, enlarge the disk, or add a node.
          command: influxd-ctl usage

      # The most free space of an hour leaves out compactions. It must have fallen fast enough in both halves of the last
      # six hours, which leaves out a single step, and be below the lows of the week before, which expiries have ended.
      - alert: AlmanacDiskFilling
        expr: >-
          min by (job, address, directories) (
            9 * max_over_time(almanac_disk_free_bytes[1h] offset 3h) > 10 * max_over_time(almanac_disk_free_bytes[1h])
            and 9 * (max_over_time(almanac_disk_free_bytes[1h] offset 6h) - max_over_time(almanac_disk_free_bytes[1h] offset 3h))
              > max_over_time(almanac_disk_free_bytes[1h])
            unless max_over_time(almanac_disk_free_bytes[1h])
              >= min_over_time(max_over_time(almanac_disk_free_bytes[30m])[8d:15m] offset 3h))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.directories }} disk of {{ $labels.address }} will be full within a day"
          description: >-
            This follows from its last six hours. Find what grows, and then shorten a retention policy, remove other files,
            enlarge the disk, or add a node.
          command: influxd-ctl usage

      - alert: AlmanacSeriesDoubled
        expr: >-
          (max by (job, database) (last_over_time(almanac_database_series[90s])) > 10000)
          >= 2 * min by (job, database) (min_over_time(almanac_database_series[1h]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The series of database {{ $labels.database }} have doubled within an hour, to {{ $value | humanize }}"
          description: >-
            A client probably writes a tag whose values never repeat. Each series costs memory on the data nodes. The
            command lists the tag keys with the most values.
          command: >-
            influxd-ctl usage -flush -db '{{ $labels.database | reReplaceAll "'" "'\\''" }}'

      - alert: AlmanacShardsUnderReplicated
        expr: job:almanac_shards{health="under-replicated"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Under-replicated shards in {{ $labels.job }}: {{ $value | printf \"%.0f\" }}"
          description: Start their owners. If an owner is lost, review the plan and repeat the command without -dry-run.
          command: influxd-ctl heal -dry-run

      - alert: AlmanacReplicasDiffer
        expr: job:almanac_shards_compared{result!="verified"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Shards of {{ $labels.job }} with the finding {{ $labels.result }}: {{ $value | printf \"%.0f\" }}"
          description: Queries can give different results on different nodes. influxd-ctl heal repairs incomplete replicas.
          command: influxd-ctl show-shards -m

      - alert: AlmanacShardsUnavailable
        expr: sum by (job) (job:almanac_shards{health=~"unavailable|ownerless"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Shards without any replica in {{ $labels.job }}: {{ $value | printf \"%.0f\" }}"
          description: Their points cannot be read. Start the data nodes that hold them, and check those nodes' logs.
          command: influxd-ctl show-shards -m

      - alert: AlmanacJobStuck
        expr: job:almanac_job_stalled_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A shard job of {{ $labels.job }} has made no progress for over an hour"
          description: Find the job, then run influxd-ctl jobs show ID to see what it waits for.
          command: influxd-ctl jobs

      # For daily backups. Before the first backup, the time counts from the start of the oldest server.
      - alert: AlmanacBackupMissing
        expr: >-
          time() - (max by (job) (almanac_last_complete_backup_timestamp_seconds != 0)
          or min by (job) (almanac_start_time_seconds)) > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has had no complete backup for over 26 hours"
          description: A backup with doubts or of a selection does not count. Check the log of the scheduled backup.
          command: influxd-ctl events -since 48h

      - alert: AlmanacCertificateExpiring
        expr: min by (job) (almanac_certificate_expiry_time_seconds) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            A certificate {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }};
            renew it on
            {{- range printf "almanac_certificate_expiry_time_seconds{job=%q} - time() < 14 * 86400" $labels.job
            | query | sortByLabel "instance" }} {{ .Labels.instance }}{{ end }}
          description: Replace the files of https-certificate and https-private-key, then run the command on each server.
          command: systemctl reload influxd-meta

      # The window bridges a change of leader. A server that has not seen a renewal yet reports the earlier time.
      # Only the leader also sees the certificate of the HTTP port.
      - alert: AlmanacDataNodeCertificateExpiring
        expr: >-
          (max by (job, id, address) (almanac_data_node_certificate_expiry_time_seconds
            and on (job, instance) almanac_raft_role{role="leader"} == 1)
          or max by (job, id, address) (last_over_time(almanac_data_node_certificate_expiry_time_seconds[5m])))
          - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The certificate of data node {{ $labels.address }}
            {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}
          description: >-
            Replace the node's certificate and key. The node reads them only at its start, so restart it between
            influxd-ctl maintenance start and end.
          command: influxd-ctl status
