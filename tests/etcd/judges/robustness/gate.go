package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"github.com/quorate/quorate/tests/etcd/judges/cluster"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// gate is a proxy for the suite's client that compacts. It delays a compaction until the journal has the events that it would remove.
type gate struct {
	pb.UnimplementedKVServer
	pb.UnimplementedMaintenanceServer
	server  *grpc.Server
	address string
	cluster *cluster.Cluster
	changes *journal
}

// gateTimeout limits each call, because the suite's client would wait for a frozen agent while the others could compact.
const gateTimeout = time.Second

var errHeldBack = errors.New("the compaction was not sent")

func startGate(c *cluster.Cluster, changes *journal) (*gate, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	g := &gate{server: grpc.NewServer(), address: listener.Addr().String(), cluster: c, changes: changes}
	pb.RegisterKVServer(g.server, g)
	pb.RegisterMaintenanceServer(g.server, g)
	go g.server.Serve(listener)
	return g, nil
}

// pass calls a random agent that serves reads. Each failed write has an unknown outcome, and many of those defeat the checker.
func pass[Response any](ctx context.Context, g *gate, call func(context.Context, *grpc.ClientConn) (*Response, error)) (*Response, error) {
	for {
		if m := g.cluster.Members[rand.N(agentCount)]; servesReads(ctx, m) {
			ctx, cancel := context.WithTimeout(ctx, gateTimeout)
			defer cancel()
			response, err := call(ctx, m.Conn)
			if code := status.Code(err); code == codes.DeadlineExceeded || code == codes.Canceled {
				// With these codes, etcd's client would repeat even a write.
				err = errors.New("no answer in time")
			}
			return response, err
		}
		if !cluster.Sleep(ctx, 20*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
}

func (g *gate) Status(ctx context.Context, request *pb.StatusRequest) (*pb.StatusResponse, error) {
	return pass(ctx, g, func(ctx context.Context, conn *grpc.ClientConn) (*pb.StatusResponse, error) {
		return pb.NewMaintenanceClient(conn).Status(ctx, request)
	})
}

func (g *gate) Txn(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	return pass(ctx, g, func(ctx context.Context, conn *grpc.ClientConn) (*pb.TxnResponse, error) {
		return pb.NewKVClient(conn).Txn(ctx, request)
	})
}

// Compact gives up on a revision that does not come, as at the end of the traffic.
func (g *gate) Compact(ctx context.Context, request *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	limited, cancel := context.WithTimeout(ctx, gateTimeout)
	defer cancel()
	if err := g.changes.await(limited, request.Revision-1); err != nil {
		return nil, errHeldBack
	}
	return pass(ctx, g, func(ctx context.Context, conn *grpc.ClientConn) (*pb.CompactionResponse, error) {
		return pb.NewKVClient(conn).Compact(ctx, request)
	})
}
