# The checks, each one a target. `make check-NAME` runs one; `checks` runs them in phases, and `make -j` side by side.
# A recipe is one bash script, which `step` runs from the top of the tree.

TARGET := $(abspath $(or $(CARGO_TARGET_DIR),target))
BIN := $(TARGET)/programs
MUSL := $(shell uname -m)-unknown-linux-musl
SDKS := java python typescript go
JUDGES := comparison robustness kubernetes-storage
BUF := proto/tools/node_modules/.bin/buf
VENV := $(abspath sdk-bindings/python/.venv)
RELEASE := server/packaging/release
WITH_CLUSTER := sdk-bindings/tools/with-cluster $(BIN)
MAVEN := mvn --quiet --batch-mode -Dstyle.color=never
# Every command selects the same crates, so that cargo builds each library with one set of features.
CRATES := --locked --workspace --exclude quorate-benchmark
AGENT_CRATES := quorate-agent $(patsubst server/agent/%/Cargo.toml,quorate-agent-%,$(wildcard server/agent/*/Cargo.toml))
NEXTEST := cargo nextest run --no-fail-fast --tool-config-file retries:$(abspath .config/retries.toml)
COMMITS := $(file <tests/released/commits)
RELEASES ?= $(lastword $(COMMITS))
FROM_COMMITS ?= $(strip $(file <tests/upgrade/previous))

export PATH := $(abspath .tools/bin):$(PATH)
export QUORATE_TEST_PROGRAMS := $(BIN)
# Maven runs so briefly that Java's optimising compiler costs more than it gains.
export MAVEN_OPTS ?= -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
ifeq ($(CI),true)
export CARGO_INCREMENTAL ?= 0
endif

SHELL := .ci/step
.SHELLFLAGS = $@
.ONESHELL:
MAKEFLAGS += --always-make --no-builtin-rules

## Phases

# A new JVM needs half a second of processor time within the timeout of its first call. So package-java runs beside the compiler,
# which has a low priority, and not beside other clusters.
sources: programs clippy rustdoc bare-core doc-tests format version mutant-patches fuzz-lock licences shell workflows api stubs \
  protoc scripts histories-model $(SDKS:%=sdk-%) $(SDKS:%=released-api-%) package-java
rust: tests simulation
clusters: pages machines etcd-programs kubernetes $(SDKS:%=package-%) $(SDKS:%=released-%) conformance-rust $(SDKS:%=conformance-%) browser stored interface
slow: slow-tests slow-machines histories etcd-lint $(JUDGES:%=etcd-%) upgrade benchmarks monitoring earlier-releases install packages dependencies seeds mutants fuzz
released: $(SDKS:%=released-%) stored interface
tools: buf venv node-modules

ifndef ALONE
# Cargo locks its target folder.
clippy: | programs
rustdoc: | clippy
bare-core: | rustdoc
doc-tests: | bare-core
# Packing rebuilds the SDK's folder.
$(SDKS:%=conformance-%): conformance-%: | package-%
$(SDKS:%=released-api-%): released-api-%: | sdk-%
build-java: | sdk-java
package-java: | released-api-java
browser: | package-typescript
endif

# Dozens of agents run beside the SDKs' programs, and must not have a higher priority than those.
package-% conformance-% released-%: export QUORATE_PRIORITY := off
conformance pages machines browser stored interface monitoring etcd-programs kubernetes: export QUORATE_PRIORITY := off

## Tools and builds

buf:
	needs node
	[ $(BUF) -nt proto/tools/package-lock.json ] || { npm ci --prefix proto/tools --ignore-scripts --no-audit --no-fund; touch $(BUF); }

venv:
	needs python
	[ ! $(VENV)/installed -nt sdk-bindings/python/pyproject.toml ] || exit 0
	python3 -m venv --clear $(VENV)
	$(VENV)/bin/pip install --quiet --disable-pip-version-check --editable 'sdk-bindings/python[dev]'
	touch $(VENV)/installed

node-modules:
	needs node
	cd sdk-bindings/typescript
	[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --ignore-scripts --no-audit --no-fund

# The compiler has a low priority, because the unit tests of the SDKs run meanwhile. Tests with clusters spend most of their time in
# the agent, so they get an optimised one. Its test `process` makes cargo build it with the libraries of the other tests.
programs:
	mkdir -p $(BIN)/examples
	nice cargo test $(CRATES) --no-run --test process \
	  $(foreach crate,$(AGENT_CRATES),--config=profile.test.package.$(crate).{opt-level=1,debug-assertions=false})
	ln -f $(TARGET)/debug/quorated $(BIN)
	nice cargo test $(CRATES) --no-run
	ln -f $(TARGET)/debug/quorate{,-conformance,-conformance-rust,-sim} $(BIN)
	ln -f $(TARGET)/debug/examples/watch_members $(BIN)/examples

build-rust: programs
build-python: venv

build-go:
	needs go
	go -C sdk-bindings/go build -buildvcs=false -o $(BIN)/quorate-conformance-go ./conformance

build-java:
	needs java
	cd sdk-bindings/java && $(MAVEN) process-test-classes

build-typescript: node-modules
	needs node
	cd sdk-bindings/typescript && npm run --silent build && npm run --silent build:tests

## Sources

format:
	cargo fmt --all --check

clippy:
	nice cargo clippy --locked --workspace --all-targets -- -D warnings

rustdoc:
	RUSTDOCFLAGS='-D warnings' nice cargo doc --locked --workspace --no-deps

# This target has neither sockets nor a clock.
bare-core:
	needs x86_64-unknown-none
	nice cargo check --locked -p quorate-core --target x86_64-unknown-none

version:
	needs python
	$(RELEASE)/versions.py

mutant-patches:
	needs git
	printf '%s\n' server/sim/mutants/*.patch | xargs -n 1 git apply --check -C1

# cargo-fuzz has no --locked, and would rewrite an outdated lock file. `make fix` updates it.
fuzz-lock:
	cargo update --locked --workspace --manifest-path server/fuzz/Cargo.toml

licences:
	needs cargo-deny
	cargo deny --locked check licenses bans sources

shell:
	needs shellcheck
	find . \( -name .git -o -name .tools -o -name .venv -o -name node_modules -o -name target \) -prune -o -type f -print0 |
	  xargs -0 awk '/^(#!.*[ \/](ba)?sh$$|# shellcheck shell)/ { print FILENAME } { nextfile }' | xargs shellcheck

workflows:
	needs actionlint
	actionlint .github/workflows/*.yml

api: buf
	needs node
	$(BUF) lint proto
	$(BUF) format --diff --exit-code proto
	$(BUF) breaking proto --against proto/released.binpb

# A test of quorate-codegen checks the Rust stubs.
stubs: buf venv
	needs node python go
	proto/tools/generate --check

protoc:
	needs protoc ruby go
	sdk-bindings/tools/check_protoc

# The scripts are commands, so they may print (T201).
scripts: venv
	needs python cargo-deny
	PATH=$(VENV)/bin:$$PATH
	ruff check --quiet --config sdk-bindings/python/pyproject.toml --ignore T201 tests/benchmark/clients/python tests/etcd/programs{,/check} tests/examples/postgres tests/kubernetes tests/machines tests/monitoring tests/pages $(RELEASE)
	(cd tests/etcd/programs && mypy --strict check *.py)
	(cd tests/benchmark/clients/python && MYPYPATH=$(abspath sdk-bindings/python/src) mypy --strict --follow-imports=silent driver.py)
	(cd tests/kubernetes && mypy --strict check *.py)
	(cd tests/examples/postgres && mypy --strict *.py)
	(cd tests/machines && mypy --strict *.py)
	(cd tests/monitoring && mypy --strict check *.py)
	(cd tests/pages && mypy --strict *.py)
	(cd $(RELEASE) && mypy --strict *.py)
	pytest --quiet $(RELEASE)

# pdoc warns of types in the generated stubs that only type checkers know.
sdk-python: venv
	needs python
	PATH=$(VENV)/bin:$$PATH
	cd sdk-bindings/python
	ruff format --quiet --check .
	ruff check --quiet .
	mypy
	pytest --quiet tests/unit
	python -W ignore -m pdoc --output-directory build/docs quorate

sdk-go:
	needs go
	cd sdk-bindings/go
	diff <(gofmt -l .) /dev/null
	go vet ./...
	go tool -modfile=tools/go.mod staticcheck . ./benchmark ./conformance ./examples/... ./tests
	go test .

histories-model:
	needs go
	cd tests/histories
	diff <(gofmt -l .) /dev/null
	go vet .
	go test .

sdk-typescript: build-typescript
	needs node
	cd sdk-bindings/typescript
	for script in format lint types test docs; do npm run --silent "$$script"; done
	npm run --silent page | cmp - ../../server/agent/api/src/http/page/page.js

sdk-java:
	needs java
	cd sdk-bindings/java && $(MAVEN) spotless:check test javadoc:javadoc

## Rust tests; .config/nextest.toml schedules them

tests: programs
	needs cargo-nextest
	profile=system
	wants 'the tests with networks, mounts and other users' root || profile=unprivileged
	$(NEXTEST) $(CRATES) --profile $$profile $(ARGS)

# These tests only compute, so they get the time that the others leave.
simulation: programs
	needs cargo-nextest
	chrt --idle 0 $(NEXTEST) $(CRATES) --profile simulation

doc-tests: programs
	cargo test $(CRATES) --doc

## SDKs, pages and releases, with real agents

NEEDS_python := python
NEEDS_typescript := node
NEEDS_go := go
NEEDS_java := java

$(SDKS:%=package-%): package-%: programs build-%
	needs openssl $(NEEDS_$*)
	$(WITH_CLUSTER) sdk-bindings/$*/tools/check_package

conformance-rust $(SDKS:%=conformance-%): conformance-%: programs build-%
	needs $(NEEDS_$*)
	wants 'the scenarios that cut networks' root || flag=--unprivileged
	$(BIN)/quorate-conformance --only $* $${flag-} $(ARGS)

conformance: programs $(SDKS:%=build-%)
	needs root python node go java
	$(BIN)/quorate-conformance $(ARGS)

browser: programs build-typescript
	needs node chromium
	cd sdk-bindings/typescript && ../../$(WITH_CLUSTER) node build/tests/page/browser.js $(ARGS)

pages: programs buf venv
	needs root node python go curl jq openssl redis
	wants 'the blocks with these programs' etcd haproxy nginx prometheus protoc ruby systemctl || true
	tests/pages/check $(BIN) $(PAGES)

machines: programs
	needs root python curl jq openssl systemctl dbus fence-agents resource-agents postgresql stateful nftables
	tests/machines/check $(BIN) $(ARGS)

etcd-programs: programs
	needs python openssl etcd postgresql patroni-4 kube-apiserver coredns traefik
	tests/etcd/programs/check $(BIN) $(ARGS)

kubernetes: programs
	needs root python openssl kube-apiserver kubectl coredns
	tests/kubernetes/check $(BIN)

# The resource agents of databases start hundreds of processes in each action. Beside other checks they miss their time limits.
databases: programs
	needs root python jq resource-agents postgresql paf redis mariadb nftables
	JOBS=1 tests/machines/check $(BIN) ^database_

released-api-python: venv
released-api-typescript: node-modules
released-api-java: build-java
$(SDKS:%=released-api-%): released-api-%:
	needs history jq $(NEEDS_$*)
	for commit in $(RELEASES); do
	  tests/released/build $* $(TARGET)/released/$$commit/$* $$commit
	  tests/released/api $* $(TARGET)/released/$$commit/$*
	done

$(SDKS:%=released-%): released-%: programs released-api-%
	needs history jq $(NEEDS_$*)
	for folder in $(RELEASES:%=$(TARGET)/released/%/$*); do
	  PYTHONPATH=$$folder/sdk-bindings/python/src $(BIN)/quorate-conformance --suite $$folder/tests/conformance --only $*
	done

stored: programs
	needs python
	tests/released/stored $(BIN)

interface: programs
	needs python
	$(WITH_CLUSTER) tests/released/interface $(BIN)

## Slow checks

slow-tests: programs
	needs cargo-nextest root
	$(NEXTEST) $(CRATES) --profile slow --run-ignored only $(ARGS)

slow-machines: programs
	needs root python jq resource-agents postgresql paf nftables
	JOBS=1 tests/machines/check $(BIN) ^slow_

histories: programs $(SDKS:%=build-%)
	needs python node go java
	go -C tests/histories build -buildvcs=false -o $(BIN)/quorate-histories .
	$(BIN)/quorate-histories -programs $(BIN) -results "$$RESULTS" $(ARGS)

etcd-lint:
	needs go
	tests/etcd/judges/check $(BIN) lint
	cd tests/benchmark/clients/go
	diff <(gofmt -l .) /dev/null
	go mod tidy -diff
	go vet .

$(JUDGES:%=etcd-%): etcd-%: programs
	needs go
	tests/etcd/judges/check $(BIN) $* $(ARGS)

upgrade: programs
	needs cargo-nextest history root
	for commit in $(FROM_COMMITS); do
	  tests/upgrade/build $(TARGET)/previous/$$commit $$commit
	  folders+=$${folders:+:}$(TARGET)/previous/$$commit
	done
	QUORATE_PREVIOUS_PROGRAMS=$$folders $(NEXTEST) $(CRATES) --profile upgrade $(ARGS)

benchmarks: programs
	needs cargo-nextest root go python-clients
	export QUORATE_BENCHMARK_PYTHON=$(abspath .tools/python-clients/bin/python)
	$(NEXTEST) --locked --workspace --profile benchmarks

monitoring: programs
	needs python prometheus
	tests/monitoring/check $(BIN)
	tests/monitoring/discovery.py $(BIN)

earlier-releases: programs
	needs history jq python node go java
	RESULTS=$$(mktemp -d -p $$RESULTS) ALONE=1 make --file .ci/checks.mk --silent -j4 \
	  $(SDKS:%=released-%) RELEASES='$(filter-out $(lastword $(COMMITS)),$(COMMITS))'

install: programs
	needs history python node go java
	$(WITH_CLUSTER) sdk-bindings/tools/check_install $(ARGS)

# A nested run of the checks would delete the results of this one.
packages: node-modules
	needs root jq mmdebstrap node python rust-src $(if $(PROGRAMS),,musl-gcc $(MUSL))
	make --assume-old=check-node-modules packages PROGRAMS='$(PROGRAMS)' PACKAGES=$(TARGET)/packages
	server/packaging/check $(TARGET)/packages

dependencies: node-modules
	needs cargo-deny osv-scanner syft python node go java
	export SKIP
	wants 'the vulnerabilities of crates' rustsec || SKIP+=' advisories-rust'
	wants 'the vulnerabilities of other packages' osv || SKIP+=$$(printf ' advisories-%s' npm python go java)
	$(RELEASE)/checks.py

seeds: programs
	$(BIN)/quorate-sim --checked
	$(BIN)/quorate-sim --values

mutants:
	needs history
	server/sim/mutants/run $(ARGS)

fuzz:
	needs cargo-fuzz
	server/fuzz/run search $(or $(TIME),180)
