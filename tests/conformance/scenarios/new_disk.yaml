about: Calls go on at the next agent when the first one has a new disk and has not joined
steps:
  - {on: b, do: connect, client: c, endpoints: [1, 2]}
  - {on: b, do: put, client: c, path: disk/a, value: "1"}
  - {new_disk: 3}
  - {on: b, do: put, client: c, path: disk/b, value: "2", until: true}
  - {on: a, do: connect, client: reading, endpoints: [3, 1, 2]}
  - {on: a, do: value, client: reading, path: disk/a, expect: {value: "1"}}
  - {on: a, do: connect, client: writing, endpoints: [3, 1, 2]}
  - {on: a, do: put, client: writing, path: disk/c, value: "3"}
  - {on: a, do: connect, client: viewing, endpoints: [3, 1, 2]}
  - {on: a, do: view, client: viewing, expect: {members: {not: [n3]}}}
  - {on: a, do: connect, client: watching, endpoints: [3, 1, 2]}
  - {on: a, do: watch, client: watching, watch: w, kind: values, path: disk/a}
  - {on: a, do: next, watch: w, expect: {kind: snapshot, paths: [disk/a]}}
  - {on: a, do: connect, client: locking, endpoints: [3, 1, 2]}
  - {on: a, do: open_session, client: locking, session: s}
  - {on: a, do: acquire, session: s, path: disk/lock}
  - {on: a, do: connect, client: alone, endpoints: [3]}
  - {on: a, do: value, client: alone, path: disk/a, fails: {kind: refused, reason: CLUSTER_STATE}}
