// Package cluster runs Quorate's agents, or etcd's servers, on loopback ports, and causes their faults.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
)

// Config describes a cluster.
type Config struct {
	Server Server
	Size   int
	// Folder gets the data and the log of each member.
	Folder string
	// Relays makes the members reach each other through relays, which Cut needs.
	Relays bool
}

// Cluster is a set of running servers.
type Cluster struct {
	Members []*Member
	config  Config
	ports   ports
	relays  []net.Listener
}

// Member is one server of a cluster.
type Member struct {
	Name string
	// Endpoint is the address at which the member serves etcd's protocol.
	Endpoint string
	// Conn is a connection to Endpoint that follows restarts quickly.
	Conn *grpc.ClientConn

	data, api, peerListen, peerAdvertise string
	// process is nil while the member is down.
	process atomic.Pointer[os.Process]
	cut     atomic.Bool
}

// Start forms a new cluster, and returns when all members serve reads.
func Start(ctx context.Context, config Config) (*Cluster, error) {
	c := &Cluster{config: config}
	err := os.MkdirAll(config.Folder, 0o700)
	for index := 0; index < config.Size && err == nil; index++ {
		err = c.add(fmt.Sprint("n", index))
	}
	if err == nil && config.Relays {
		err = c.startRelays()
	}
	if err == nil {
		err = c.Heal(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) add(name string) (err error) {
	m := &Member{Name: name, data: filepath.Join(c.config.Folder, name)}
	for _, address := range []*string{&m.Endpoint, &m.api, &m.peerListen, &m.peerAdvertise} {
		if *address, err = c.ports.claim(); err != nil {
			return err
		}
	}
	if !c.config.Relays {
		m.peerAdvertise = m.peerListen
	}
	m.Conn, err = grpc.NewClient(m.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: 50 * time.Millisecond},
			MinConnectTimeout: 10 * time.Second,
		}))
	if err == nil {
		c.Members = append(c.Members, m)
	}
	return err
}

// Heal ends all faults, and waits until every member serves reads.
func (c *Cluster) Heal(ctx context.Context) error {
	for _, m := range c.Members {
		m.cut.Store(false)
		var err error
		if m.process.Load() == nil {
			err = c.start(m)
		} else {
			err = m.signal(syscall.SIGCONT)
		}
		if err != nil {
			return err
		}
	}
	for _, m := range c.Members {
		if err := Wait(ctx, m.Name+" to serve reads", m.Read); err != nil {
			return err
		}
	}
	return nil
}

// start runs a member. It ends with this program, and has none of the user's settings.
func (c *Cluster) start(m *Member) error {
	log, err := os.OpenFile(m.data+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(c.config.Server.program, c.config.Server.arguments(m, c.Members)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return strings.HasPrefix(entry, "QUORATE_") || strings.HasPrefix(entry, "ETCD_")
	})
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	m.process.Store(cmd.Process)
	return nil
}

// Leader waits until a member calls itself the leader, and returns its index.
func (c *Cluster) Leader(ctx context.Context) (leader int, err error) {
	err = Wait(ctx, "a leader", func(ctx context.Context) error {
		for index, m := range c.Members {
			status, err := pb.NewMaintenanceClient(m.Conn).Status(ctx, &pb.StatusRequest{})
			if err == nil && status.Leader == status.Header.GetMemberId() {
				leader = index
				return nil
			}
		}
		return errors.New("no member calls itself the leader")
	})
	return leader, err
}

// Endpoints returns the endpoints of all members.
func (c *Cluster) Endpoints() (endpoints []string) {
	for _, m := range c.Members {
		endpoints = append(endpoints, m.Endpoint)
	}
	return endpoints
}

// Close kills all members. It fails if one had ended by itself.
func (c *Cluster) Close() (err error) {
	for _, m := range c.Members {
		err = errors.Join(err, m.Kill(), m.Conn.Close())
		m.cut.Store(false)
	}
	for _, r := range c.relays {
		r.Close()
	}
	c.ports.release()
	return err
}

// Read makes a linearizable read, which succeeds only if the member is part of a quorum.
func (m *Member) Read(ctx context.Context) error {
	_, err := pb.NewKVClient(m.Conn).Range(ctx, &pb.RangeRequest{Key: []byte("none")})
	return err
}

// Kill ends the member with SIGKILL. It fails if the member had ended by itself.
func (m *Member) Kill() error {
	if err := m.signal(syscall.SIGKILL); err != nil {
		return err
	}
	process := m.process.Swap(nil)
	if process == nil {
		return nil
	}
	state, err := process.Wait()
	if err == nil && state.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		return fmt.Errorf("%s ended by itself (%v): see %s.log", m.Name, state, m.data)
	}
	return err
}

// Freeze stops the member with SIGSTOP.
func (m *Member) Freeze() error {
	return m.signal(syscall.SIGSTOP)
}

// Cut holds back all bytes between the member and its peers. Clients still reach it.
func (m *Member) Cut() error {
	if m.peerAdvertise == m.peerListen {
		return errors.New("the cluster has no relays")
	}
	m.cut.Store(true)
	return nil
}

func (m *Member) signal(signal syscall.Signal) error {
	if process := m.process.Load(); process != nil {
		return process.Signal(signal)
	}
	return nil
}
