about: Watches, caches and waiting calls leave a frozen agent within seconds, or say that they are stale
steps:
  - {on: b, do: connect, client: c, endpoints: [1]}
  - {on: b, do: open_session, client: c, session: holder, ttl: 120}
  - {on: b, do: acquire, session: holder, path: frozen/lock}
  - {on: a, do: connect, client: c, endpoints: [3, 2]}
  - {on: a, do: connect, client: one, endpoints: [3]}
  - {on: a, do: open_session, client: c, session: s, ttl: 120}
  - {on: a, do: open_cache, client: c, cache: moves, kind: values, prefix: frozen/}
  - {on: a, do: open_cache, client: one, cache: stays, kind: values, prefix: frozen/}
  - {on: a, do: watch, client: c, watch: w, kind: values, path: frozen/}
  - {on: a, do: next, watch: w, expect: {kind: snapshot}}
  - {on: a, do: acquire, session: s, path: frozen/lock, begin: waiting}
  - {on: b, do: lock, client: c, path: frozen/lock, until: true, expect: {waiting: 1}}
  - {freeze: 3}
  - {on: b, do: put, client: c, path: frozen/a, value: "1", until: true}
  - {on: b, do: release, session: holder, path: frozen/lock}
  # A watch that merely waits for a bookmark gives up after 15 s.
  - {on: a, do: next, watch: w, timeout: 10, expect: {path: frozen/a}}
  - {end: waiting, expect: {token: any}}
  - {on: a, do: cached, cache: moves, until: true, expect: {paths: [frozen/a], stale: false}}
  - {on: a, do: cached, cache: stays, until: true, expect: {paths: [], stale: true}}
  - {thaw: 3}
  - {on: a, do: cached, cache: stays, until: true, expect: {paths: [frozen/a], stale: false}}
