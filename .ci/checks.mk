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
# Every command selects the same crates, so that cargo builds each library with one set of features. The core has its own check.
CRATES := --locked --workspace --exclude quorate-benchmark --exclude quorate-core
NEXTEST := cargo nextest run --no-fail-fast --tool-config-file retries:$(abspath .config/retries.toml)
AREAS := $(patsubst tests/tests/%/mod.rs,%,$(wildcard tests/tests/*/mod.rs))
PREVIOUS := $(strip $(file <tests/upgrade/previous))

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

## The phases of `make verify`

sources: programs clippy bare-core doc-tests format version mutant-patches fuzz-lock licences shell workflows api stubs scripts \
  $(SDKS:%=sdk-%) core requirements
clusters: machines first-pages first-conformance stored interface
tools: buf venv node-modules

## The groups of `make verify-slow`: each is a list of phases for `checks`

GROUP_membership := tests-membership tests-input tests-tls
GROUP_networks := tests-net
GROUP_coordination := tests-quorum tests-coordination tests-access tests-cli
GROUP_values := tests-values slow-store histories-model histories
GROUP_services := tests-recovery machines-services
GROUP_fencing := machines-fencing
GROUP_roles := machines-roles role-sequences
GROUP_postgres := databases-postgres
GROUP_mariadb-redis := databases-mariadb databases-redis
GROUP_import := import
GROUP_sites := tests-sites
GROUP_sdks := package-java '-j4 $(addprefix package-,$(filter-out java,$(SDKS))) conformance-rust $(SDKS:%=conformance-%) browser' protoc install
GROUP_docs := rustdoc pages monitoring
GROUP_etcd := etcd-programs etcd-lint etcd-comparison etcd-robustness
GROUP_kubernetes := kubernetes etcd-kubernetes-storage
GROUP_upgrade := upgrade kubernetes-upgrade
GROUP_packages := packages dependencies
GROUP_benchmarks := benchmarks
GROUP_seeds := seeds
GROUP_models := models
GROUP_fuzz := fuzz
# Mutants, by the first letters of their invariants.
MUTANTS := a-e f-g h i-p q-r s-t u v-z
$(foreach letters,$(MUTANTS),$(eval GROUP_mutants-$(letters) := mutants-$(letters)))

GROUPS := $(sort $(patsubst GROUP_%,%,$(filter GROUP_%,$(.VARIABLES))))
ifneq ($(filter-out tests-upgrade $(foreach group,$(GROUPS),$(GROUP_$(group))),$(AREAS:%=tests-%)),)
$(error a folder of tests/tests is in no group)
endif

ifndef ALONE
# Cargo locks its target folder.
core: | programs
bare-core: | core
doc-tests: | bare-core
clippy: | doc-tests
# Packing rebuilds the SDK's folder.
$(SDKS:%=conformance-%): conformance-%: | package-%
browser: | package-typescript
endif

# Dozens of agents run beside the SDKs' programs, and must not have a higher priority than those.
package-% conformance-% first-% machines-%: export QUORATE_PRIORITY := off
conformance pages machines browser stored interface monitoring etcd-programs kubernetes kubernetes-upgrade: export QUORATE_PRIORITY := off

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

# The compiler has a low priority, because the unit tests of the SDKs run meanwhile.
programs:
	mkdir -p $(BIN)/examples
	nice cargo test $(CRATES) --no-run
	ln -f $(TARGET)/debug/quorate{,d,-conformance,-conformance-rust,-sim} $(BIN)
	ln -f $(TARGET)/debug/examples/watch_members $(BIN)/examples

NEEDS_pages := root node python go curl jq openssl redis postgresql paf resource-agents
NEEDS_machines := root python curl jq openssl systemctl dbus fence-agents resource-agents postgresql stateful nftables
NEEDS_databases := root python jq resource-agents postgresql paf redis mariadb nftables

# Installs beside the compiler what the later phases need. They report what is missing.
requirements:
	.ci/need cargo-nextest $(sort $(NEEDS_pages) $(NEEDS_machines) $(NEEDS_databases)) || true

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
	ruff check --quiet --config sdk-bindings/python/pyproject.toml --ignore T201 tests/benchmark/clients/python tests/etcd/programs{,/check} tests/examples/postgres tests/import{,/check} tests/kubernetes tests/machines tests/monitoring tests/pages $(RELEASE)
	(cd tests/etcd/programs && mypy --strict check *.py)
	(cd tests/benchmark/clients/python && MYPYPATH=$(abspath sdk-bindings/python/src) mypy --strict --follow-imports=silent driver.py barriers.py)
	(cd tests/import && mypy --strict check *.py)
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

# Without optimisation the core's tests compile in a fraction of the time. Only its long sequences need the optimiser.
core:
	needs cargo-nextest
	$(NEXTEST) --locked -p quorate-core --cargo-profile dev -E 'not test(/::sequences::/)' $(ARGS)

role-sequences:
	needs cargo-nextest
	$(NEXTEST) --locked -p quorate-core -E 'test(/::sequences::/)' $(ARGS)

# Outside `net`, a test that needs root is in a module named `as_root`.
tests: programs
	needs cargo-nextest
	wants 'the tests with networks, mounts and other users' root || filter=(-E 'not test(/^net::|as_root::/)')
	$(NEXTEST) $(CRATES) --profile quick "$${filter[@]}" $(ARGS)

$(patsubst %,tests-%,$(filter-out upgrade,$(AREAS))): tests-%: programs
	needs cargo-nextest root
	$(NEXTEST) $(CRATES) --run-ignored all -E 'binary(system) & test(/^$*::/)' $(ARGS)

# These tests only compute, so they get the time that the others leave.
simulation: programs
	needs cargo-nextest
	chrt --idle 0 $(NEXTEST) $(CRATES) --profile simulation $(ARGS)

doc-tests: programs
	cargo test --locked --workspace --exclude quorate-benchmark --doc

## SDKs, pages, machines and releases, with real agents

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

first-conformance: programs $(SDKS:%=build-%)
	needs python node go java
	$(BIN)/quorate-conformance --scenario barrier,election,fenced,killed_in_call,names,values,watch_failover --unprivileged

browser: programs build-typescript
	needs node chromium
	cd sdk-bindings/typescript && ../../$(WITH_CLUSTER) node build/tests/page/browser.js $(ARGS)

first-pages: programs buf venv
	needs $(NEEDS_pages)
	tests/pages/check $(BIN) docs/start.md

pages: programs buf venv
	needs $(NEEDS_pages)
	wants 'the blocks with these programs' etcd haproxy nginx prometheus protoc ruby systemctl || true
	tests/pages/check $(BIN) $(PAGES)

machines: programs
	needs $(NEEDS_machines)
	tests/machines/check $(BIN) $(ARGS)

machines-fencing machines-roles machines-services: machines-%: programs
	needs $(NEEDS_machines)
	tests/machines/check $(BIN) ^$*_test_

etcd-programs: programs
	needs python openssl etcd postgresql patroni-4 kube-apiserver coredns traefik
	tests/etcd/programs/check $(BIN) $(ARGS)

kubernetes: programs
	needs root python openssl kube-apiserver kubectl coredns
	tests/kubernetes/check $(BIN)

# The resource agents of databases start hundreds of processes in each action. Beside other clusters they miss their time limits.
databases: programs
	needs $(NEEDS_databases)
	tests/machines/check $(BIN) ^database_test_

databases-mariadb databases-postgres databases-redis: databases-%: programs
	needs $(NEEDS_databases)
	JOBS=1 tests/machines/check $(BIN) ^$*_test_

stored: programs
	needs python
	tests/released/stored $(BIN)

interface: programs
	needs python
	$(WITH_CLUSTER) tests/released/interface $(BIN)

## Further slow checks

slow-store: programs
	needs cargo-nextest
	$(NEXTEST) $(CRATES) --profile slow --run-ignored only -E 'not (package(quorate-sim) | binary(system))' $(ARGS)

models: programs
	needs cargo-nextest
	$(NEXTEST) $(CRATES) --profile slow --run-ignored all -E 'binary(models)' $(ARGS)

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
	export QUORATE_PREVIOUS_PROGRAMS=$(TARGET)/previous/$(PREVIOUS)
	tests/upgrade/build "$$QUORATE_PREVIOUS_PROGRAMS" $(PREVIOUS)
	$(NEXTEST) $(CRATES) -E 'binary(system) & test(/^upgrade::/)' $(ARGS)

kubernetes-upgrade: programs
	needs history root python openssl kube-apiserver kubectl coredns
	tests/upgrade/build $(TARGET)/previous/$(PREVIOUS) $(PREVIOUS)
	tests/kubernetes/check $(BIN) $(TARGET)/previous/$(PREVIOUS)

benchmarks: programs
	needs cargo-nextest root go python-clients
	export QUORATE_BENCHMARK_PYTHON=$(abspath .tools/python-clients/bin/python)
	$(NEXTEST) --locked --workspace --profile benchmarks

monitoring: programs
	needs python prometheus
	tests/monitoring/check $(BIN)
	tests/monitoring/discovery.py $(BIN)

import: programs
	needs python pacemaker resource-agents stateful
	$(WITH_CLUSTER) tests/import/check $(BIN) $(ARGS)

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
	needs cargo-nextest
	$(NEXTEST) $(CRATES) --profile slow --run-ignored only -E 'binary(runs)'
	$(BIN)/quorate-sim --checked
	$(BIN)/quorate-sim --values

mutants:
	needs history
	server/sim/mutants/run $(ARGS)

$(MUTANTS:%=mutants-%): mutants-%:
	needs history
	server/sim/mutants/run '[$*]*'

fuzz:
	needs cargo-fuzz
	server/fuzz/run search $(or $(TIME),180)
