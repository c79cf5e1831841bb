//go:build dependencies

package main

// These imports keep the modules that the suite needs in go.mod.
import (
	_ "k8s.io/apiserver/pkg/apis/example/v1"
	_ "k8s.io/apiserver/pkg/storage/etcd3"
	_ "k8s.io/component-base/featuregate/testing"
	_ "k8s.io/component-base/metrics/testutil"
)
