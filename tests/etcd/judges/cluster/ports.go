package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
)

// The ports lie below the ephemeral ones, which any connection may take while a member is down, and outside those of the other checks.
const firstPort, portCount = 6500, 400

// ports holds one abstract socket for each port of a cluster, so that no other cluster takes the port of a member that is down.
type ports []net.Listener

// claim returns a free loopback address.
func (p *ports) claim() (string, error) {
	for _, offset := range rand.Perm(portCount) {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+offset)
		claim, err := net.Listen("unix", "@quorate-judges-"+address)
		if err != nil {
			continue
		}
		if probe, err := net.Listen("tcp", address); err == nil {
			*p = append(*p, claim)
			return address, probe.Close()
		}
		claim.Close()
	}
	return "", errors.New("too few free ports")
}

func (p ports) release() {
	for _, claim := range p {
		claim.Close()
	}
}
