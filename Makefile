# `make` lists the targets. The checks are in .ci/checks.mk; CONTRIBUTING.md says how to work with them.

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
MAKEFLAGS += --no-print-directory --always-make --no-builtin-rules
.NOTPARALLEL:

TARGET ?= $(or $(CARGO_TARGET_DIR),target)
PACKAGES ?= $(TARGET)/packages
MUSL := $(shell uname -m)-unknown-linux-musl
BUF := proto/tools/node_modules/.bin/buf
TYPESCRIPT := sdk-bindings/typescript
RELEASE := server/packaging/release
export PATH := $(abspath .tools/bin):$(PATH)
# Evaluates an expression with the variables of the checks.
checks = $(shell make --silent --file .ci/checks.mk --eval 'print: SHELL := true' --eval 'print: ; $$(info $(1))' print)

help:
	@awk -F ':.*## ' '/^##@/ { printf "\n%s\n", substr($$0, 5) } /^[a-z%-]+:.*## / { sub(/%/, "NAME", $$1); \
	  printf "  %-24s %s\n", $$1, $$2 }' Makefile

##@ Try

dev: build ## Starts a cluster of three agents on this machine; ARGS='--nodes 5'
	@exec $(TARGET)/debug/quorated dev $(ARGS)

build: ## Builds the agent and the CLI
	cargo build --locked -p quorate-agent -p quorate-cli

example-%: build ## Runs tests/examples/NAME: ip-failover, postgres or sites-postgres (root)
	@tests/examples/$*/run $(TARGET)/debug $(ARGS)

##@ Check

verify: ## The test command: linters, schema, tests, simulation, SDKs, stored data
	@.ci/checks '-j3 sources' tests '-j3 clusters' '-j2 databases simulation'

verify-slow: ## All groups of further tests (hours); `make groups` lists them
	@.ci/checks $(call checks,$$(foreach group,$$(GROUPS),$$(GROUP_$$(group))))

verify-%: ## One group of verify-slow, such as verify-values or verify-sdks
	@.ci/checks $(or $(call checks,$$(GROUP_$*)),$(error there is no group $*; `make groups` lists them))

groups: ## Lists the groups of verify-slow, and their checks
	@printf '%-18s %s\n' $(call checks,$$(foreach group,$$(GROUPS),$$(group) "$$(GROUP_$$(group))"))

check-%: ## Runs one check of .ci/checks.mk, such as check-clippy or check-pages
	@ALONE=1 .ci/checks $*

##@ Change

fix: stubs page ## Formats all code, regenerates files, and applies the safe fixes of linters
	$(BUF) format --write proto
	cargo clippy --fix --workspace --all-targets --allow-dirty --allow-staged
	cargo fmt --all
	cargo update --workspace --manifest-path server/fuzz/Cargo.toml
	cd sdk-bindings/python && .venv/bin/ruff check --quiet --fix . && .venv/bin/ruff format --quiet .
	gofmt -w sdk-bindings/go tests/histories tests/etcd/judges tests/benchmark/clients/go
	npm --prefix $(TYPESCRIPT) run --silent fix
	cd sdk-bindings/java && mvn --quiet --batch-mode spotless:apply

stubs: tools ## Generates the stubs of all SDKs from the schema
	cargo run --quiet -p quorate-codegen
	proto/tools/generate

page: check-node-modules ## Bundles the page that agents serve to browsers
	npm --prefix $(TYPESCRIPT) run --silent page >server/agent/api/src/http/page/page.js

page-dev: check-node-modules ## Serves that page from this checkout at port 7600; AGENT=127.0.0.1:7601
	@node $(TYPESCRIPT)/tools/serve_page.mjs $(or $(AGENT),127.0.0.1:7601)

tools: check-tools ## Installs buf and the tools of the SDKs, as pinned

##@ Measure and explore

bench: $(if $(PROGRAMS),,static-programs) ## Benchmarks the programs of a release beside other systems (root; two hours); ARGS=--quick, PROGRAMS=DIR
	@.ci/need root go python-clients
	$(if $(findstring --no-peers,$(ARGS)),,.ci/need corosync etcd etcd-3.7 keepalived pacemaker serf zookeeper || echo The benchmarks leave these out.)
	PATH=$(abspath .tools/etcd-3.7):$$PATH QUORATE_BENCHMARK_PYTHON=$(abspath .tools/python-clients/bin/python) \
	  QUORATE_TEST_PROGRAMS=$(abspath $(or $(PROGRAMS),$(TARGET)/$(MUSL)/dist)) \
	  cargo run --locked --release -p quorate-benchmark --bin quorate-benchmark -- --out $(TARGET)/benchmark $(ARGS)

bench-sdks: tools ## Measures each SDK beside the bare stub of its language; ARGS=--write
	cargo build --locked --release -p quorate-agent -p quorate-cli
	cargo build --locked --release -p quorate-benchmark --bin quorate-overhead
	@sdk-bindings/tools/with-cluster $(TARGET)/release sdk-bindings/tools/bench_sdks $(TARGET)/release $(ARGS)

scale: ## Simulates a thousand nodes (20 minutes); ARGS='--sites 100 --nodes 100'
	cargo run --locked --profile simulation -p quorate-benchmark --bin quorate-scale -- $(ARGS)

campaign: ## Runs the simulator over new seeds; SEEDS=20000 FROM=1
	cargo run --locked --profile simulation -p quorate-sim -- --seeds $(or $(SEEDS),20000) --from $(or $(FROM),1)

faults: build ## Takes a database and its address through twenty faults (root, PostgreSQL)
	QUORATE_TEST_PROGRAMS=$(abspath $(TARGET))/debug cargo run --locked -p quorate-benchmark --bin quorate-faults -- $(ARGS)

##@ Ship

static-programs: ## Builds the programs of a release, in target/TRIPLE/dist
	@.ci/need musl-gcc $(MUSL)
	CC_$(subst -,_,$(MUSL))=musl-gcc RUSTFLAGS='-C link-arg=-Wl,--build-id=sha1' \
	  cargo build --locked --profile dist --target $(MUSL) -p quorate-agent -p quorate-cli

packages: check-node-modules $(if $(PROGRAMS),,static-programs) ## Makes Debian packages and an archive; PROGRAMS=DIR packs ready programs
	@.ci/need python rust-src
	server/packaging/build $(or $(PROGRAMS),$(TARGET)/$(MUSL)/dist) $(PACKAGES)

version: ## Sets VERSION=1.2.0 in all manifests, lock files and SDKs
	@$(RELEASE)/versions.py '$(VERSION)'

release: ## Checks, packs, commits and tags VERSION=1.2.0; pushes nothing
	@TARGET='$(TARGET)' $(RELEASE)/release.py

clean: ## Removes everything that was built or installed here
	cargo clean
	rm -rf .tools proto/tools/node_modules sdk-bindings/{python/.venv,java/target} $(TYPESCRIPT)/{node_modules,dist,build,conformance/dist}

# Steps of `release`.

release-tools: check-node-modules
	@.ci/need cargo-deny osv-scanner syft

release-api: check-buf
	$(BUF) build proto --exclude-source-info --output proto/released.binpb
