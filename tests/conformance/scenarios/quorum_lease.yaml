about: A lease on quorum lasts while the node has it, and ends for good when its agent freezes or loses the others
steps:
  - {on: a, do: connect, client: c, endpoints: [1, 2]}
  - {on: a, do: await_quorum, client: c, quorum: first, expect: {epoch: any}}
  - {on: a, do: has_quorum, quorum: first, expect: {valid: true}}
  - {on: a, do: quorum_lost, quorum: first, begin: waiting}
  - {freeze: 1}
  # The quorum of another node says nothing about this one.
  - {end: waiting}
  - {on: a, do: has_quorum, quorum: first, expect: {valid: false}}
  - {thaw: 1}
  - {on: a, do: await_quorum, client: c, quorum: second}
  - {on: a, do: has_quorum, quorum: first, expect: {valid: false}}
  - {kill: 2}
  - {kill: 3}
  - {on: a, do: quorum_lost, quorum: second}
  - {on: a, do: await_quorum, client: c, quorum: third, timeout: 1, fails: {kind: deadline}}
  - {on: a, do: await_quorum, client: c, quorum: third, begin: waiting}
  - {start: 2}
  - {end: waiting}
  - {on: a, do: has_quorum, quorum: third, expect: {valid: true}}
  - {on: a, do: close_quorum, quorum: third}
  - {on: a, do: has_quorum, quorum: third, expect: {valid: false}}
