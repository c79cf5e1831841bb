about: Values end with their lease, when it is revoked or expires
steps:
  - {on: a, do: connect, client: c, endpoints: [1]}
  - {on: a, do: grant_lease, client: c, ttl: 600, expect: {ttl: {above: 599}}, save: {lease: lease}}
  - {on: a, do: put, client: c, path: leased/a, value: x, lease: $lease, expect: {lease: $lease}}
  - {on: a, do: change, client: c, put: {leased/b: x}, lease: $lease}
  - {on: a, do: value, client: c, path: leased/b, expect: {lease: $lease}}
  - {on: a, do: renew_lease, client: c, lease: $lease, expect: {remaining: {above: 500}}}
  - {on: a, do: lease, client: c, lease: $lease, expect: {lease: $lease, remaining: {above: 500}}}
  - {on: a, do: revoke_lease, client: c, lease: $lease, expect: {deleted: 2}}
  - {on: a, do: renew_lease, client: c, lease: $lease, fails: {kind: refused, reason: LEASE_NOT_FOUND}}
  - {on: a, do: put, client: c, path: leased/c, value: x, ttl: 1, expect: {lease: {above: 0}}}
  - {on: a, do: count, client: c, prefix: leased/, until: true, expect: {count: 0}}
