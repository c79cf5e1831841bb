about: A burst of 10,000 calls on one connection is answered
steps:
  - {on: a, do: connect, client: c, endpoints: [1], call_timeout: 120}
  - {on: a, do: put, client: c, path: burst, value: x, times: 10000}
  - {on: a, do: value, client: c, path: burst, expect: {value: x}, times: 10000}
