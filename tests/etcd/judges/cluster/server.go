package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
)

// Server is a program that serves etcd's protocol.
type Server struct {
	program   string
	arguments func(m *Member, all []*Member) []string
}

// Quorate returns the agent in a folder of programs.
func Quorate(programs string, flags ...string) Server {
	return Server{filepath.Join(programs, "quorated"), func(m *Member, all []*Member) []string {
		arguments := []string{
			"--cluster", "judges", "--node-name", m.Name, "--data-dir", m.data, "--bootstrap-expect", fmt.Sprint(len(all)),
			"--etcd-listen", m.Endpoint, "--api-listen", m.api, "--peer-listen", m.peerListen, "--peer-advertise", m.peerAdvertise,
			"--http-listen", "off", "--priority", "off", "--busy-poll", "off",
			// Agents that fail again and again must still rejoin soon.
			"--damping-min", "500ms", "--damping-max", "1s", "--redial-max", "500ms",
		}
		for _, peer := range all {
			if peer != m {
				arguments = append(arguments, "--seed", peer.peerAdvertise)
			}
		}
		return append(arguments, flags...)
	}}
}

// Etcd returns etcd's own server. It does not flush, because killed processes keep the page cache.
func Etcd(program string, flags ...string) Server {
	return Server{program, func(m *Member, all []*Member) []string {
		var peers []string
		for _, peer := range all {
			peers = append(peers, peer.Name+"=http://"+peer.peerAdvertise)
		}
		return append([]string{
			"--name", m.Name, "--data-dir", m.data, "--initial-cluster", strings.Join(peers, ","), "--unsafe-no-fsync",
			"--listen-client-urls", "http://" + m.Endpoint, "--advertise-client-urls", "http://" + m.Endpoint,
			"--listen-peer-urls", "http://" + m.peerListen, "--initial-advertise-peer-urls", "http://" + m.peerAdvertise,
			"--log-level", "error",
		}, flags...)
	}}
}
