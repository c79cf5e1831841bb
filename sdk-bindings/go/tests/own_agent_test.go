package tests

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const ownConfig = `
cluster = "own"
node_name = "n1"
data_dir = "%s/data"
api.listen = "%s"
http.listen = "off"
quorum = { bootstrap_expect = 1, lease = "500ms" }
timing = { busy_poll = "off", form_time = "100ms", redial_max = "200ms" }
network = [{ name = "default", listen = "%s" }]
`

// ownAgent is a cluster of one node for one test. QUORATE_TEST_PROGRAMS names the folder with the programs.
type ownAgent struct {
	t                      *testing.T
	folder, endpoint, peer string
	process                *exec.Cmd
}

func newOwnAgent(t *testing.T) *ownAgent {
	// The folder of the test has too long a path for a socket.
	folder, err := os.MkdirTemp("", "quorate")
	must(t, err)
	agent := &ownAgent{t: t, folder: folder}
	for _, address := range []*string{&agent.endpoint, &agent.peer} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer listener.Close()
		*address = listener.Addr().String()
	}
	t.Cleanup(func() {
		agent.stop()
		must(t, os.RemoveAll(folder))
	})
	return agent
}

func built(name string, arguments ...string) *exec.Cmd {
	return exec.Command(filepath.Join(os.Getenv("QUORATE_TEST_PROGRAMS"), name), arguments...)
}

// start starts or restarts the agent, and waits for quorum. With the folder of an authority, it requires TLS.
func (a *ownAgent) start(authority string) {
	tls := ""
	if authority != "" {
		tls = fmt.Sprintf(`tls.api = { certificate = "%[1]s/n1.pem", key = "%[1]s/n1.key", client_ca = "%[1]s/ca.pem" }`, authority)
	}
	a.startWith(tls)
}

// startWith does the same with these further keys in the configuration.
func (a *ownAgent) startWith(keys string) {
	a.stop()
	config := fmt.Sprintf(ownConfig, a.folder, a.endpoint, a.peer) + keys
	process := built("quorated", "--config", a.write("config", config))
	must(a.t, process.Start())
	a.process = process
	a.command("quorum")
}

func (a *ownAgent) stop() {
	if a.process != nil {
		_ = a.process.Process.Kill()
		_ = a.process.Wait()
	}
}

// command repeats a command of the operator until it succeeds, and returns its output.
func (a *ownAgent) command(arguments ...string) (output string) {
	a.t.Helper()
	eventually(a.t, func() error {
		printed, err := built("quorate", append([]string{"--endpoint", "unix:" + a.folder + "/data/api.sock"}, arguments...)...).Output()
		output = string(printed)
		return err
	})
	return output
}

// addAccount adds the account "app".
func (a *ownAgent) addAccount() {
	a.command("access", "grant", "app", "see", "use")
}

// newKey writes a new key of that account to the file "key", and returns its id.
func (a *ownAgent) newKey() string {
	key := a.command("access", "key", "create", "app")
	a.write("key", key)
	return strings.Split(key, ".")[1]
}

// authority makes a folder with a CA, and its certificates "n1" and "alice".
func (a *ownAgent) authority(name string) string {
	folder := filepath.Join(a.folder, name)
	must(a.t, os.Mkdir(folder, 0o700))
	for _, one := range []string{"ca", "n1", "alice"} {
		line := "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -noenc" +
			fmt.Sprintf(" -subj /CN=%s-%s -keyout %[2]s.key -out %[2]s.pem", name, one)
		if one != "ca" {
			line += " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1"
		}
		openssl := exec.Command("openssl", strings.Fields(line)...)
		openssl.Dir = folder
		must(a.t, openssl.Run())
	}
	return folder
}

// write writes a file in the folder of the agent, and returns its path.
func (a *ownAgent) write(name, content string) string {
	path := filepath.Join(a.folder, name)
	must(a.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	end := time.Now().Add(limit / 4)
	for err := attempt(); err != nil; err = attempt() {
		check(t, time.Now().Before(end), err)
		time.Sleep(20 * time.Millisecond)
	}
}
