about: Without quorum anywhere a watch keeps its stream, and it moves when other agents have quorum again
has_cables: true
steps:
  - {on: a, do: connect, client: c, endpoints: [3, 1, 2]}
  - {on: a, do: open_session, client: c, session: s, ttl: 120}
  - {on: a, do: bind, session: s, path: seen/a, value: "1"}
  - {on: a, do: watch, client: c, watch: w, kind: names, path: seen/}
  - {on: a, do: next, watch: w, expect: {kind: snapshot, paths: [seen/a]}}
  - {on: a, do: next, watch: w, timeout: 120, begin: waiting}
  - {cut_off: 3}
  - {cut_off: 1}
  - {on: a, do: stale, watch: w, until: true, expect: {stale: true}}
  - {on: a, do: names, client: c, prefix: seen/, local: true, expect: {count: 1}}
  - {reconnect: 1}
  - {on: b, do: connect, client: c, endpoints: [2]}
  - {on: b, do: open_session, client: c, session: s, ttl: 60, until: true}
  - {on: b, do: bind, session: s, path: seen/b, value: "2", until: true}
  - {end: waiting, expect: {kind: bound, path: seen/b}}
  - {on: a, do: stale, watch: w, expect: {stale: false}}
