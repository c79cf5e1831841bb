# For `promtool test rules`: QuorateNoQuorum lasts as long as the outage. Only agents that answer name their cluster.
rule_files: [../../server/monitoring/alerts.yaml]
evaluation_interval: 5m
tests:
  - name: all agents are down for three days, and then return
    interval: 5m
    input_series:
      - { series: 'up{job="quorate", instance="n1"}', values: "1 1 0x863 1x9" }
      - { series: 'up{job="quorate", instance="n2"}', values: "1 1 0x863 1x9" }
      - { series: 'quorate_build_info{job="quorate", instance="n1", cluster="c", node="n1"}', values: "1 1 stale _x863 1x9" }
      - { series: 'quorate_build_info{job="quorate", instance="n2", cluster="c", node="n2"}', values: "1 1 stale _x863 1x9" }
      - { series: 'quorate_quorum{job="quorate", instance="n1"}', values: "1 1 stale _x863 1x9" }
      - { series: 'quorate_quorum{job="quorate", instance="n2"}', values: "1 1 stale _x863 1x9" }
    promql_expr_test:
      - { eval_time: 1h, expr: &firing 'count by (cluster) (ALERTS{alertname="QuorateNoQuorum", alertstate="firing"})', exp_samples: &c [{ labels: '{cluster="c"}', value: 1 }] }
      - { eval_time: 25h, expr: *firing, exp_samples: *c }
      - { eval_time: 72h, expr: *firing, exp_samples: *c }
      - { eval_time: 72h20m, expr: *firing, exp_samples: [] }

  - name: the agent is removed from the targets after two days
    interval: 5m
    input_series:
      - { series: 'up{job="quorate", instance="n1"}', values: "1 1 0x575 stale" }
      - { series: 'quorate_build_info{job="quorate", instance="n1", cluster="c", node="n1"}', values: "1 1 stale" }
      - { series: 'quorate_quorum{job="quorate", instance="n1"}', values: "1 1 stale" }
    promql_expr_test:
      - { eval_time: 48h, expr: *firing, exp_samples: *c }
      - { eval_time: 48h20m, expr: *firing, exp_samples: [] }

  - name: the agent joins another cluster, and then goes down
    interval: 5m
    input_series:
      - { series: 'up{job="quorate", instance="n1"}', values: "1x3 0x600" }
      - { series: 'quorate_build_info{job="quorate", instance="n1", cluster="before", node="n1"}', values: "1 1 stale" }
      - { series: 'quorate_build_info{job="quorate", instance="n1", cluster="c", node="n1"}', values: "_x2 1 1 stale" }
      - { series: 'quorate_quorum{job="quorate", instance="n1"}', values: "1x3 stale" }
    promql_expr_test:
      - { eval_time: 1h, expr: *firing, exp_samples: *c }
      - { eval_time: 48h, expr: *firing, exp_samples: *c }
