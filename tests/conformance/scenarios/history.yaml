about: Ranges of values are listed, counted and deleted; reads and watches start at an older revision
steps:
  - {on: a, do: connect, client: c, endpoints: [1]}
  - {on: a, do: change, client: c, put: {past/a: "1", past/ab: "1", past/b: "1", past/c: "1"}, save: {old: revision}}
  - {on: a, do: values, client: c, prefix: past/, start: past/ab, end_before: past/c, expect: {count: 2, first: past/ab, last: past/b}}
  - {on: a, do: delete_prefix, client: c, prefix: past/, start: past/ab, end_before: past/c, expect: {deleted: 2, revision: {above: $old}}}
  - {on: a, do: put, client: c, path: past/a, value: "2"}
  - {on: a, do: count, client: c, prefix: past/, start: past/b, expect: {count: 1}}
  - {on: a, do: count, client: c, prefix: past/, at_revision: $old, expect: {count: 4}}
  - {on: a, do: values, client: c, prefix: past/, at_revision: $old, expect: {count: 4}}
  - {on: a, do: value, client: c, path: past/a, at_revision: $old, expect: {value: "1", revision: $old}}
  - {on: a, do: watch, client: c, watch: w, kind: values, path: past/a, exact: true, with_previous: true, after_revision: $old}
  - {on: a, do: next, watch: w, expect: {kind: put, path: past/a, value: "2", previous: "1"}}
  - {on: a, do: delete_prefix, client: c, prefix: "", fails: {kind: {not: other}, outcome_unknown: false}}
  - {on: a, do: delete_prefix, client: c, prefix: "", all: true, expect: {deleted: 2}}
