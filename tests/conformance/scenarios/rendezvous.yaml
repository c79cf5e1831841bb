about: A rendezvous passes after its last call, takes in a newcomer, and goes on without a participant that ended
steps:
  - {on: a, do: connect, client: c, endpoints: [1]}
  - {on: a, do: open_session, client: c, session: s, ttl: 30}
  - {on: b, do: connect, client: c, endpoints: [2]}
  - {on: b, do: open_session, client: c, session: s, ttl: 30}
  - {on: a, do: meet, session: s, path: rendezvous/job, least: 1, most: 2, last_call: 0.2, participant: w2, expect: {generation: 1, rank: 0, size: 1}}
  - {on: b, do: meet, session: s, path: rendezvous/job, least: 1, most: 2, last_call: 0.2, participant: w1, begin: b1}
  - {on: a, do: barrier, client: c, path: rendezvous/job, until: true, expect: {arrived: 1, missing: 1}}
  - {on: a, do: meet, session: s, path: rendezvous/job, least: 1, most: 2, last_call: 0.2, participant: w2, expect: {generation: 2, rank: 0, names: [w2, w1]}}
  - {end: b1, expect: {generation: 2, rank: 1}}
  - {on: a, do: close_session, session: s}
  - {on: b, do: meet, session: s, path: rendezvous/job, least: 1, most: 2, last_call: 0.2, participant: w1,
     expect: {generation: 3, rank: 0, size: 1, absent: ["w2:ABSENCE_REASON_LEFT"], absent_total: 1}}
