// Package skips lists the tests of Kubernetes' storage that Quorate cannot pass.
package skips

const rangeStream = "needs RangeStream, a call of etcd 3.7; Kubernetes falls back to Range, which other tests cover"

// Reasons has the reason for each skipped test, by its full name.
var Reasons = map[string]string{}
