// Package testserver takes the place of the package with that name in Kubernetes' storage tests. It starts agents instead of etcd.
package testserver

import (
	"context"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	"github.com/quorate/quorate/tests/etcd/judges/storage/skips"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

var (
	programs = flag.String("programs", "", "folder with the agent")
	results  = flag.String("results", "", "folder in which a failed test leaves the files of its agents")
	onEtcd   = flag.String("on-etcd", "", "etcd's server, to run in the place of Quorate")
	noSkips  = flag.Bool("no-skips", false, "also run the tests that are known to fail")
)

const agentCount = 3

// RunEtcd starts a cluster for one test, and returns a client of a follower. Of the settings that the tweaks change, it uses only
// WatchProgressNotifyInterval.
func RunEtcd(t testing.TB, tweaks ...func(*embed.Config)) *kubernetes.Client {
	if reason, ok := skips.Reasons[t.Name()]; ok && !*noSkips {
		t.Skip(reason)
	}
	var config embed.Config
	for _, tweak := range tweaks {
		tweak(&config)
	}
	c := start(t, server(&config))
	leader, err := c.Leader(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	follower := c.Members[(leader+1)%agentCount]
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{follower.Endpoint}, DialTimeout: time.Minute, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	// The tests count calls with these.
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.Kubernetes, client.KV = lists, storagetesting.NewKVRecorder(client.KV, lists)
	return client
}

func server(config *embed.Config) cluster.Server {
	var flags []string
	if *onEtcd != "" {
		if config.WatchProgressNotifyInterval != 0 {
			flags = append(flags, "--watch-progress-notify-interval", config.WatchProgressNotifyInterval.String())
		}
		return cluster.Etcd(*onEtcd, flags...)
	}
	return cluster.Quorate(*programs, flags...)
}

func start(t testing.TB, server cluster.Server) *cluster.Cluster {
	folder, err := os.MkdirTemp(*results, "cluster-")
	if err != nil {
		t.Fatal(err)
	}
	// The report looks for this line.
	t.Log("files of the agents:", folder)
	c, err := cluster.Start(context.Background(), cluster.Config{Server: server, Size: agentCount, Folder: folder})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if !t.Failed() {
			os.RemoveAll(folder)
		}
	})
	return c
}
