// Storage runs Kubernetes' tests of its etcd storage against agents. It runs in the folder of go.mod. See ../README.md.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

var (
	programs = flag.String("programs", "target/programs", "folder with the agent")
	results  = flag.String("results", os.TempDir(), "folder in which a failed run leaves its files")
	only     = flag.String("run", "", "run only the tests that match, as with go test")
	noSkips  = flag.Bool("no-skips", false, "also run the tests that are known to fail")
	onEtcd   = flag.String("on-etcd", "", "etcd's server, to run in the place of Quorate as a test of this check")
)

const (
	suite       = "k8s.io/apiserver/pkg/storage/etcd3"
	replacement = "github.com/quorate/quorate/tests/etcd/judges/storage/testserver"
)

func main() {
	flag.Parse()
	log.SetFlags(0)
	folder, err := os.MkdirTemp(*results, "kubernetes-storage-")
	if err != nil {
		log.Fatal(err)
	}
	if err := run(folder); err != nil {
		log.Fatalf("%v\nThe files of this run are in %s", err, folder)
	}
	if err := os.RemoveAll(folder); err != nil {
		log.Fatal(err)
	}
}

func run(folder string) error {
	scratch, err := os.MkdirTemp("", "kubernetes-suite-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	tests, err := build(scratch)
	if err != nil {
		return err
	}
	output, err := os.Create(filepath.Join(folder, "tests.json"))
	if err != nil {
		return err
	}
	defer output.Close()
	cmd := exec.Command("go", "tool", "test2json", tests, "-test.v=test2json", "-test.timeout=30m", "-test.run="+*only,
		"-programs="+*programs, "-results="+folder, "-on-etcd="+*onEtcd, fmt.Sprint("-no-skips=", *noSkips))
	cmd.Stdout, cmd.Stderr = output, os.Stderr
	return errors.Join(cmd.Run(), report(output.Name()))
}

// build compiles the suite with one import changed. Go allows no overlay in its module cache, so copies of the files appear as a package
// of this module.
func build(scratch string) (tests string, err error) {
	source, err := goCommand("list", "-f", "{{.Dir}}", suite)
	if err != nil {
		return "", err
	}
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(source)), "*.go"))
	if err != nil {
		return "", err
	}
	copies := map[string]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		path := filepath.Join(scratch, filepath.Base(file))
		copies[filepath.Join("storage/etcd3", filepath.Base(file))] = path
		if err := os.WriteFile(path, bytes.ReplaceAll(text, []byte(suite+"/testserver"), []byte(replacement)), 0o600); err != nil {
			return "", err
		}
	}
	overlay, tests := filepath.Join(scratch, "overlay.json"), filepath.Join(scratch, "tests")
	text, err := json.Marshal(map[string]any{"Replace": copies})
	if err == nil {
		err = os.WriteFile(overlay, text, 0o600)
	}
	if err == nil {
		_, err = goCommand("test", "-c", "-vet=off", "-overlay", overlay, "-o", tests, "./storage/etcd3")
	}
	return tests, err
}

func goCommand(arguments ...string) ([]byte, error) {
	cmd := exec.Command("go", arguments...)
	cmd.Stderr = os.Stderr
	return cmd.Output()
}
