package cluster

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// startRelays puts a relay at the address that each member advertises to its peers.
func (c *Cluster) startRelays() error {
	for _, m := range c.Members {
		listener, err := net.Listen("tcp", m.peerAdvertise)
		if err != nil {
			return err
		}
		c.relays = append(c.relays, listener)
		go func() {
			for {
				incoming, err := listener.Accept()
				if err != nil {
					return
				}
				go c.relay(incoming, m)
			}
		}()
	}
	return nil
}

// relay forwards one connection. During a cut its bytes are late, not lost, as with TCP on a network that drops packets.
func (c *Cluster) relay(incoming net.Conn, target *Member) {
	defer incoming.Close()
	source := c.dialler(incoming)
	if source == nil {
		return
	}
	pause := func() {
		for source.cut.Load() || target.cut.Load() {
			time.Sleep(10 * time.Millisecond)
		}
	}
	pause()
	outgoing, err := net.Dial("tcp", target.peerListen)
	if err != nil {
		return
	}
	go forward(outgoing, incoming, pause)
	forward(incoming, outgoing, pause)
}

func forward(to, from net.Conn, pause func()) {
	defer to.Close()
	buffer := make([]byte, 32<<10)
	for {
		count, err := from.Read(buffer)
		pause()
		if err != nil {
			return
		}
		if _, err := to.Write(buffer[:count]); err != nil {
			return
		}
	}
}

// dialler returns the member that opened a connection, or nil. All members have the same IP address, so it looks for the process
// that has the socket.
func (c *Cluster) dialler(incoming net.Conn) *Member {
	socket := socketName(incoming.RemoteAddr(), incoming.LocalAddr())
	for _, m := range c.Members {
		process := m.process.Load()
		if process == nil {
			continue
		}
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", process.Pid))
		for _, file := range files {
			if name, err := os.Readlink(file); err == nil && name == socket {
				return m
			}
		}
	}
	return nil
}

// socketName returns the name that a TCP socket has among the open files of its process, or "".
func socketName(local, remote net.Addr) string {
	const localColumn, remoteColumn, inodeColumn = 1, 2, 9
	hasPort := func(field string, address net.Addr) bool {
		return strings.HasSuffix(field, fmt.Sprintf(":%04X", address.(*net.TCPAddr).Port))
	}
	table, _ := os.ReadFile("/proc/net/tcp")
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) > inodeColumn && hasPort(fields[localColumn], local) && hasPort(fields[remoteColumn], remote) {
			return "socket:[" + fields[inodeColumn] + "]"
		}
	}
	return ""
}
