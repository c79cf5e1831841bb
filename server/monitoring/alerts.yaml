# Prometheus alert rules for Quorate. docs/operating/monitoring.md says how to load them, and what to do about each alert.
#
# critical: quorum, a service or access is lost, or the next failure may end it. Act now.
# warning: the cluster works. Act within a day.
#
# "quorate" must be part of the name of the scrape job. Only quorate_build_info has labels for cluster and node, so the rules
# take them from there.
groups:
  - name: quorate
    rules:
      # When each agent last answered, and with which cluster. The rule reads its own result, so it remembers an agent that is
      # down for as long as that is a target. The range bridges the time in which Prometheus itself is down.
      - record: instance:quorate_build_info:timestamp
        expr: |
          topk by (job, instance) (1,
            max by (job, instance, cluster) (timestamp(quorate_build_info))
            or last_over_time(instance:quorate_build_info:timestamp[1d])
          )
          and on (job, instance) up

      - alert: QuorateNoQuorum
        expr: |
          max by (cluster) (
            group by (job, instance, cluster) (instance:quorate_build_info:timestamp)
            * on (job, instance) group_left () (quorate_quorum or up{job=~".*quorate.*"})
          ) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} has no quorum
          description: >-
            No agent that answers Prometheus has quorum. Nobody can take a lock, and services that need quorum are stopped.
            Run `quorate status`: it says which nodes are missing. Bring back agents or networks until more than half of the
            voters reach each other.

      - alert: QuorateQuorumAtRisk
        expr: |
          max by (cluster) (
            quorate_voters_missing * on (job, instance) group_left (cluster) quorate_build_info > 0
            and on (job, instance) quorate_quorum == 1
            and on (job, instance) quorate_voters - quorate_voters_missing <= floor(quorate_voters / 2) + 1
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Cluster {{ $labels.cluster }} loses quorum if one more voter fails
          description: >-
            Missing voters: {{ $value }}. All others are needed for quorum. Run `quorate status`: it names the missing ones.
            Bring one back, or replace its machine.

      - alert: QuorateServiceNotReady
        expr: |
          max by (cluster, service) (
            quorate_service_not_ready * on (job, instance) group_left (cluster) quorate_build_info
          ) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Service {{ $labels.service }} of cluster {{ $labels.cluster }} is not ready
          description: >-
            Instances that should run and are not ready: {{ $value }}. Run `quorate service why {{ $labels.service }}`: it names
            the cause, and what helps.

      - alert: QuorateNodeUnfenced
        expr: |
          max by (cluster) (
            quorate_unfenced_nodes * on (job, instance) group_left (cluster) quorate_build_info
          ) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A lost node of cluster {{ $labels.cluster }} is not fenced
          description: >-
            Its services start nowhere else. Run `quorate fence list`: it names the node, and says why there is no proof.

      - alert: QuorateStopFailed
        expr: |
          max by (cluster, node) (
            quorate_failed_stops * on (job, instance) group_left (cluster, node) quorate_build_info
          ) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An instance fails to stop on node {{ $labels.node }} of cluster {{ $labels.cluster }}
          description: >-
            It starts nowhere else until it has ended. Run `quorate recovery`: it names the instance and the cause.

      - alert: QuorateFencingProblem
        expr: |
          max by (cluster) (
            quorate_fencing_problems * on (job, instance) group_left (cluster) quorate_build_info
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Fencing of cluster {{ $labels.cluster }} may not work
          description: >-
            The next failover may need an operator. Run `quorate fence list`: it names the device and its problem.

      - alert: QuorateDiskFailing
        expr: |
          quorate_problems{subject=~"data_folder|database"}
          * on (job, instance) group_left (cluster, node) quorate_build_info > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} cannot write to its data folder
          description: >-
            The disk is full, broken or hangs. Until it works again, the node does not vote on changes or takes part in no new
            view. Run `quorate status`: it has the error. Then look at the disk of {{ $labels.node }}.

      - alert: QuorateCertificateExpiring
        expr: |
          (quorate_certificate_expiry_seconds - time())
          * on (job, instance) group_left (cluster, node) quorate_build_info < 2 * 86400
          and on (job, instance) quorate_problems{subject="certificate"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A certificate of node {{ $labels.node }} of cluster {{ $labels.cluster }} expires within two days
          description: >-
            Time left for {{ $labels.file }}: {{ $value | humanizeDuration }}. Clients and new nodes refuse it after that. Put a
            new certificate and key in place of the old files; the agent reads them by itself. Then run `quorate status`: it no
            longer names the certificate.

      - alert: QuorateAgentDown
        expr: up{job=~".*quorate.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer
          description: >-
            Prometheus gets no metrics from it. Run `quorate status`: it says whether the node is missing in the cluster, too. If
            it is, run `systemctl status quorated` on that machine.

      - alert: QuorateNodeWithoutQuorum
        expr: |
          quorate_quorum * on (job, instance) group_left (cluster, node) quorate_build_info == 0
          and on (cluster)
          max by (cluster) (quorate_quorum * on (job, instance) group_left (cluster) quorate_build_info) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} has no quorum, and others of cluster {{ $labels.cluster }} have
          description: >-
            The agent runs, and is cut off from the others or refused by them. Programs on {{ $labels.node }} get no locks. Run
            `quorate status`: it says why. Run `quorate links` with the endpoint of {{ $labels.node }} to see which network fails.

      # A peer that is reached over no path is down, and other alerts tell of that.
      - alert: QuorateNetworkFailing
        expr: |
          quorate_channel_loss * on (job, instance) group_left (cluster, node) quorate_build_info > 0.05
          unless on (job, instance, peer) min by (job, instance, peer) (quorate_channel_loss) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Network {{ $labels.path }} fails between {{ $labels.node }} and {{ $labels.peer }}
          description: >-
            {{ $value | humanizePercentage }} of the heartbeats get no answer in time. The nodes still reach each other. Run
            `quorate links` with the endpoint of {{ $labels.node }}, and look for the fault in network {{ $labels.path }}.

      - alert: QuorateDiskSlow
        expr: |
          rate(quorate_database_write_seconds_total[15m]) / rate(quorate_database_writes_total[15m])
          * on (job, instance) group_left (cluster, node) quorate_build_info > 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The disk of node {{ $labels.node }} of cluster {{ $labels.cluster }} is slow
          description: >-
            A write to the cluster database takes {{ $value | humanizeDuration }} on average. Changes to services, settings and
            durable values may wait for it. Run `iostat -x 5` on {{ $labels.node }}: it shows how busy the disk is. Move other
            programs, or the data folder, to another disk.

      - alert: QuorateCertificateProblem
        expr: |
          quorate_problems{subject="certificate"}
          * on (job, instance) group_left (cluster, node) quorate_build_info > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: A certificate of node {{ $labels.node }} of cluster {{ $labels.cluster }} needs renewal
          description: >-
            It expires soon, or the agent cannot use the files that should replace it. Run `quorate status`: it says which, and
            names the file.

      - alert: QuorateAgentProblem
        expr: |
          quorate_problems{subject!~"data_folder|database|certificate"}
          * on (job, instance) group_left (cluster, node) quorate_build_info > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} of cluster {{ $labels.cluster }} reports a problem: {{ $labels.subject }}"
          description: >-
            The agent works, but not fully. Run `quorate status`: it says what is wrong, and what to do.

      - alert: QuorateLimitNear
        expr: |
          max by (cluster, limit) (
            quorate_limit_used * on (job, instance) group_left (cluster) quorate_build_info
          ) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} is near its limit of {{ $labels.limit }}
          description: >-
            {{ $value | humanizePercentage }} of it is in use. At 100 % clients get LIMIT_REACHED. Run `quorate sessions`, or `quorate
            value list` for values, and look for a client that leaves too much behind. Limits other than those of values are
            set in `[coordination]` of the configuration.

      - alert: QuorateConnectionsFull
        expr: |
          increase(quorate_connections_turned_away_total{reason="full"}[5m])
          * on (job, instance) group_left (cluster, node) quorate_build_info > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.node }} of cluster {{ $labels.cluster }} refuses connections
          description: >-
            The listener for {{ $labels.listener }} is at its limit of connections. Run `ss -tn` on {{ $labels.node }}: it shows
            who is connected. Stop clients that open too many, or raise `limits.max_connections`.
