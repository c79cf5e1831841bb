about: A client with a key takes a lock in its space and is refused in another one; a wrong or revoked key is refused
steps:
  - {enforce: {accounts: {shop: [use], bank: [see]}, spaces: {cart: shop, vault: bank}}}
  # The right `use` is enough for locks.
  - {on: a, do: connect, client: shop, endpoints: [dead, 1], key: $shop}
  - {on: a, do: caller, client: shop, expect: {account: shop, may: [use]}}
  - {on: a, do: open_session, client: shop, session: s, ttl: 30, save: {token: token}}
  - {on: a, do: acquire, session: s, path: cart/lock, expect: {token: any}}
  - {on: a, do: acquire, session: s, path: vault/lock, fails: {kind: refused, reason: ACCESS_DENIED}}
  - {on: a, do: names, client: shop, prefix: cart/, fails: {kind: refused, reason: ACCESS_DENIED}}
  - {on: a, do: release, session: s, path: cart/lock}
  # The right `see` is enough for watches.
  - {on: a, do: connect, client: bank, endpoints: [1], key: $bank}
  - {on: a, do: watch, client: bank, watch: w, kind: names, path: vault/}
  - {on: a, do: next, watch: w, expect: {kind: snapshot}}
  - {on: a, do: lock, client: bank, path: cart/lock, fails: {kind: refused, reason: ACCESS_DENIED}}
  - {on: a, do: resume_session, client: bank, session: t, token: $token, fails: {kind: refused, reason: ACCESS_DENIED}}
  - {on: a, do: connect, client: wrong, endpoints: [1], key: two words, fails: {kind: options}}
  - {on: a, do: connect, client: wrong, endpoints: [1, 2, 3], key: wrong}
  - {on: a, do: open_session, client: wrong, session: t, fails: {kind: refused, reason: BAD_KEY}}
  # Revoking a key ends its watches and sessions.
  - {revoke: bank}
  - {on: a, do: next, watch: w, fails: {kind: refused, reason: BAD_KEY}}
  - {on: a, do: open_session, client: shop, session: short, ttl: 6}
  - {revoke: shop}
  - {on: a, do: wait_lost, session: short, until: true, expect: {reason: BAD_KEY}}
  - {on: a, do: valid, session: short, expect: {valid: false}}
