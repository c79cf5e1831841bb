about: The majority is killed during a write; the outcome is reported as unknown, and as known for writes that were not made
steps:
  - {proxy: p, to: 1}
  - {on: a, do: connect, client: nobody, endpoints: [dead], rounds: 2}
  - {on: a, do: put, client: nobody, path: outcome/b, value: x, fails: {kind: unavailable, outcome_unknown: false}}
  - {on: a, do: connect, client: c, endpoints: [1], rounds: 1, call_timeout: 40, attempt_timeout: 40}
  - {on: a, do: connect, client: lossy, endpoints: [p], rounds: 2, call_timeout: 40, attempt_timeout: 40}
  - {hold_answer: p, method: PutValue}
  - {on: a, do: put, client: lossy, path: outcome/a, value: x, begin: writing}
  - {holding: p}
  - {kill: 2}
  - {kill: 3}
  - {on: a, do: quorum, client: c, until: true, expect: {has: false}}
  - {disconnect: p}
  - {end: writing, fails: {kind: {not: other}, outcome_unknown: true}}
  - {on: a, do: put, client: c, path: outcome/b, value: x, fails: {reason: QUORUM_LOST, outcome_unknown: false}}
