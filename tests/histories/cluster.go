package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const agentCount = 3

// cluster is a set of agents on loopback ports.
type cluster struct {
	programs, folder string
	apis, peers      []string
	// agents has nil for an agent that does not run.
	agents [agentCount]*exec.Cmd
}

// newCluster chooses the ports. They lie below the ephemeral ones, which any connection may take while an agent is down,
// and outside those of the other checks.
func newCluster(programs, folder string) (*cluster, error) {
	var free []string
	for _, offset := range rand.Perm(900) {
		if listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 8100+offset)); err == nil {
			free = append(free, listener.Addr().String())
			listener.Close()
		}
		if len(free) == 2*agentCount {
			return &cluster{programs: programs, folder: folder, apis: free[:agentCount], peers: free[agentCount:]}, nil
		}
	}
	return nil, errors.New("too few free ports")
}

// command returns a command that ends with this program, and has none of the user's settings for Quorate.
func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "QUORATE_") })
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// heal starts the agents that do not run, and waits until all serve values.
func (c *cluster) heal(ctx context.Context) error {
	for index, agent := range c.agents {
		if agent == nil {
			if err := c.start(ctx, index); err != nil {
				return err
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for index, api := range c.apis {
		for command(ctx, filepath.Join(c.programs, "quorate"), "--endpoint", api, "value", "list", "none/").Run() != nil {
			if !sleep(ctx, 100*time.Millisecond) {
				return fmt.Errorf("n%d does not serve values: %w", index, context.Cause(ctx))
			}
		}
	}
	return nil
}

func (c *cluster) start(ctx context.Context, index int) error {
	name := fmt.Sprint("n", index)
	data := filepath.Join(c.folder, name)
	log, err := os.OpenFile(data+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	agent := command(ctx, filepath.Join(c.programs, "quorated"),
		"--cluster", "histories", "--node-name", name, "--data-dir", data, "--bootstrap-expect", fmt.Sprint(agentCount),
		"--api-listen", c.apis[index], "--peer-listen", c.peers[index], "--seed", c.peers[(index+1)%agentCount],
		"--http-listen", "off", "--priority", "off", "--busy-poll", "off",
		// Agents that fail again and again must still rejoin soon.
		"--damping-min", "500ms", "--damping-max", "1s", "--redial-max", "500ms")
	agent.Stdout, agent.Stderr = log, log
	if err := agent.Start(); err != nil {
		return err
	}
	c.agents[index] = agent
	return nil
}

func (c *cluster) signal(indexes []int, signal syscall.Signal) (err error) {
	for _, index := range indexes {
		if agent := c.agents[index]; agent != nil {
			err = errors.Join(err, agent.Process.Signal(signal))
		}
	}
	return err
}

// kill ends agents at once. It fails if one had ended by itself.
func (c *cluster) kill(indexes ...int) error {
	err := c.signal(indexes, syscall.SIGKILL)
	for _, index := range indexes {
		if agent := c.agents[index]; agent != nil {
			_ = agent.Wait()
			if agent.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
				err = errors.Join(err, fmt.Errorf("n%d ended by itself: %v", index, agent.ProcessState))
			}
			c.agents[index] = nil
		}
	}
	return err
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, span time.Duration) bool {
	select {
	case <-time.After(span):
		return true
	case <-ctx.Done():
		return false
	}
}
