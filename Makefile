# One door to everything that is run on this tree. `make` lists what there is.
#
# Nothing has to be installed first but Rust (rustup), node with npm, Python with venv, Go, and a JDK with Maven: the rest,
# `make tools` fetches by itself.

SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
# The checks share cargo's one target folder and are read in order, so they run in order, also with -j.
.NOTPARALLEL:
MAKEFLAGS += --no-print-directory

# Where cargo puts what it builds.
TARGET ?= $(or $(CARGO_TARGET_DIR),target)
# The target that has neither sockets nor clock.
BARE := x86_64-unknown-none
TOOLS := proto/tools
BUF := $(TOOLS)/node_modules/.bin/buf
# The SDKs, each with all that checks and builds it.
PYTHON_SDK := sdk-bindings/python
VENV := $(PYTHON_SDK)/.venv
GO_SDK := sdk-bindings/go
TS_SDK := sdk-bindings/typescript
TS_INSTALLED := $(TS_SDK)/node_modules/.package-lock.json
TS_BUILT := $(TS_SDK)/conformance/dist/driver.js
TS_API := tests/released/api_typescript.txt
JAVA_SDK := sdk-bindings/java
JAVA_BUILT := $(JAVA_SDK)/target/classpath
# What an agent serves to browsers, made from the TypeScript SDK.
PAGE := server/agent/src/http/page/page.js
# Maven runs for so short a time that Java's optimizing compiler costs more than it gains.
export MAVEN_OPTS ?= -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
# $(call maven,goals): Maven in the Java SDK; it resets the colours that it does not use.
maven = cd $(JAVA_SDK) && mvn --quiet --batch-mode -Dstyle.color=never $(1) | sed $$'s/\e\\[0*m//g'
# All of the Go SDK that is not generated.
GO_WRITTEN := . ./benchmark ./conformance ./examples/... ./tests
# What generates the stubs; the generators for Go are fetched by go itself, those for Java by Maven.
GENERATORS := $(BUF) $(VENV)/installed
# The public and peer API as last released; `make check-api` compares with it.
RELEASED := proto/released.binpb
# The SDKs of releases (tests/released), taken from the history of this clone: a folder for each commit.
BASELINES := $(addprefix $(TARGET)/released/,$(file <tests/released/commits))
# The programs of the releases from which clusters upgrade: a folder for each commit.
PREVIOUS := $(TARGET)/previous
FROM_COMMITS ?= $(file <tests/upgrade/previous)
PREVIOUS_BUILT = $(FROM_COMMITS:%=$(PREVIOUS)/%/built)
UPGRADING = QUORATE_PREVIOUS_PROGRAMS='$(subst $() ,:,$(abspath $(PREVIOUS_BUILT:/built=)))'
# Flags for `quorated dev` and the benchmark, as in: make dev ARGS='--nodes 5'
ARGS ?=
# For `make page-dev`: the HTTP address of an agent, by default the first one of `make dev`.
AGENT ?= 127.0.0.1:7601
# For `make packages`: a folder with quorated and quorate, ready built.
PROGRAMS ?=
PACKAGES ?= $(TARGET)/packages
# The release command, and where its tools are installed.
RELEASE := server/packaging/release
RELEASE_TOOLS := .tools/release
# Programs that are linked to no library of the system.
STATIC := $(shell uname -m)-unknown-linux-musl
# For `make campaign`.
SEEDS ?= 20000
FROM ?= 1
# For `make returns`.
RETURNS ?= 200
JOBS ?= $(shell nproc 2>/dev/null || echo 2)
# For `make fuzz`: seconds for all targets together.
TIME ?= 3600
FUZZ := wire handshake config
FUZZ_CORPUS := server/fuzz/target/corpus
FUZZ_FOUND := server/fuzz/target/found
# Nothing here is `unsafe`, so no sanitizer is needed, and with it no nightly compiler.
FUZZ_RUN := cargo fuzz run --fuzz-dir server/fuzz --sanitizer none

# Most tests wait for processes and sockets more than they compute.
export RUST_TEST_THREADS ?= $(shell echo $$(( 2 + $$(nproc 2>/dev/null || echo 2) )))

# A first build, as on a machine for one run, is not built upon: what would help later builds or a debugger only costs it time.
ifeq ($(wildcard $(TARGET)/debug/incremental),)
export CARGO_INCREMENTAL ?= 0
export CARGO_PROFILE_DEV_DEBUG ?= false
endif

say = @printf '\n== %s (%s)\n' '$(1)' "$$(date +%T)"
# $(call or-else,text): what to print when the command before it fails.
or-else = || { printf '\n%s: %s\n' 'make $@ failed' '$(1)' >&2; exit 1; }

# What is run with a real cluster of its own, or with one for all SDKs.
WITH_CLUSTER := sdk-bindings/tools/with-cluster $(TARGET)/debug
# Up to twenty agents run beside the programs that are tested with them, and must not go before these.
SHARING := QUORATE_PRIORITY=off
define check-sdks
$(call say,The SDKs and their examples work with real agents)
@$(SHARING) sdk-bindings/tools/check_packages $(TARGET)/debug
$(call say,The page works in a browser; every SDK plays the conformance scenarios; what the docs say is what happens)
@$(SHARING) sdk-bindings/tools/at-once --again \
  'tests/pages/check $(TARGET)/debug && $(WITH_CLUSTER) $(TS_SDK)/tools/check_page' \
  'QUORATE_TEST_PROGRAMS=$(abspath $(TARGET))/debug $(TARGET)/debug/quorate-conformance'
endef
define check-released
$(call say,Programs and data of the releases work with these agents; every alert fires)
@$(SHARING) sdk-bindings/tools/at-once --again \
  'tests/monitoring/check $(TARGET)/debug' \
  'tests/released/stored $(TARGET)/debug' '$(WITH_CLUSTER) tests/released/interface $(TARGET)/debug' \
  '$(foreach folder,$(BASELINES),tests/released/play $(folder) $(TARGET)/debug &&) true' \
  $(call or-else,keep what was released and add beside it)
endef
define go-driver
@cd $(GO_SDK) && go build -buildvcs=false -o $(abspath $(TARGET))/debug/quorate-conformance-go ./conformance
endef

.PHONY: help
help: ## Lists these targets
	@echo 'Targets:'
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

##@ Trying it out

.PHONY: build
build: ## Builds the agent and the CLI
	$(call say,Building quorated and quorate)
	cargo build --locked -p quorate-agent -p quorate-cli

.PHONY: dev
dev: build ## Starts a cluster of three nodes on this machine; ARGS='--nodes 5' passes flags on; Ctrl-C stops it
	@exec $(TARGET)/debug/quorated dev $(ARGS)

.PHONY: example-ip-failover
example-ip-failover: build ## A virtual address that moves when its node is lost (root, network namespaces; a minute); ARGS=services-ocf.toml
	@tests/examples/ip-failover/run $(TARGET)/debug $(ARGS)

.PHONY: example-sites-postgres
example-sites-postgres: build ## A database in two sites that moves with its address when a site is lost (root, network namespaces, PostgreSQL; two minutes)
	@tests/examples/sites-postgres/run $(TARGET)/debug

##@ Checking

# Two cores are kept busy. The tools of the SDKs wait for the network, so Rust is compiled meanwhile. Tests with agents wait for
# timers, so what only computes runs whenever they leave a core free.
.PHONY: verify
verify: check-machine check-tree ## Checks everything and changes nothing; the tests of tests/ need root and `ip`
	@.ci/meanwhile '$(MAKE) check-sdk-sources $(TS_BUILT)' '$(MAKE) test-programs'
	@.ci/meanwhile 'chrt --idle 0 $(MAKE) check-rust-sources check-computing' '$(MAKE) check-with-agents'

.PHONY: test
test: verify ## The same as verify

.PHONY: check
check: check-static check-tests ## verify, without the tests of tests/, which need root

.PHONY: check-static
check-static: check-tree ## All that is checked without running anything
	@.ci/meanwhile '$(MAKE) check-sdk-sources' '$(MAKE) check-rust-sources'

.PHONY: check-tree check-rust-sources check-sdk-sources
check-tree: check-version check-lock check-format check-mutants
check-rust-sources: check-lint check-core check-docs
check-sdk-sources: check-api check-stubs check-protoc check-bindings check-released-apis

.PHONY: check-machine
check-machine: ## This machine can run the tests of tests/; installs iproute2 on Debian when `ip` is missing
	$(call say,This machine can make network namespaces)
	@.ci/need-namespaces

.PHONY: check-version
check-version: ## All manifests, lock files and SDKs name the same version
	$(call say,All places name the same version)
	@$(RELEASE)/versions.py $(call or-else,"make version VERSION=..." sets the version of the source everywhere)

.PHONY: check-lock
check-lock: ## Cargo.lock fits the manifests
	$(call say,Cargo.lock fits the manifests)
	@cargo tree --locked --workspace >/dev/null $(call or-else,run "cargo update --workspace" and commit Cargo.lock)

.PHONY: check-format
check-format: ## Rust code is formatted
	$(call say,Rust code is formatted)
	@cargo fmt --all --check $(call or-else,run "make fix")

.PHONY: check-mutants
check-mutants: ## The patches of "make mutants" still fit the core
	$(call say,The mutants fit the core)
	@printf '%s\n' server/sim/mutants/*.patch | xargs -n 1 git apply --check -C1 $(call or-else,update the mutants of these files)

.PHONY: check-api
check-api: $(BUF) ## The schema: lint, format, and nothing broken since the last release
	$(call say,The schema passes lint (buf STANDARD and COMMENTS))
	@$(BUF) lint proto $(call or-else,see the rules named above at buf.build/docs/lint/rules)
	$(call say,The schema is formatted)
	@$(BUF) format --diff --exit-code proto $(call or-else,run "make fix")
	$(call say,The schema breaks nothing that was released)
	@$(BUF) breaking proto --against $(RELEASED) $(call or-else,keep what was released and add beside it)

# That of the Rust stubs is a test of quorate-codegen.
.PHONY: check-stubs
check-stubs: $(GENERATORS) ## The stubs of the SDKs are those of the schema
	$(call say,The stubs of the SDKs are those of the schema)
	@proto/tools/generate --check $(call or-else,run "make stubs")

.PHONY: check-protoc
check-protoc: ## Stock protoc generates usable packages for Go, Java, C#, Ruby, PHP, Objective-C and C++
	$(call say,Stock protoc generates usable packages)
	@sdk-bindings/tools/check_protoc

# Each in a folder of its own, and mostly waiting for one core or the network.
.PHONY: check-bindings
check-bindings: $(VENV)/installed $(TS_INSTALLED) ## The SDKs by the tools of their ecosystems: format, lint, types, unit tests, docs
	@sdk-bindings/tools/at-once '$(MAKE) check-python' '$(MAKE) check-go' '$(MAKE) check-typescript' '$(MAKE) check-java'

.PHONY: check-python
check-python: $(VENV)/installed ## The Python SDK: format, lint, types, unit tests, docs
	$(call say,The Python SDK: format and types and units and docs)
	@cd $(PYTHON_SDK) && .venv/bin/ruff format --quiet --check . $(call or-else,run "make fix")
	@cd $(PYTHON_SDK) && .venv/bin/ruff check --quiet . $(call or-else,"make fix" mends what can be mended safely)
	@cd $(PYTHON_SDK) && .venv/bin/mypy $(call or-else,mend the types named above)
	@# They are commands, so they may print.
	@$(VENV)/bin/ruff check --quiet --config $(PYTHON_SDK)/pyproject.toml --ignore T201 tests/monitoring tests/pages $(RELEASE) \
	  $(call or-else,mend what is named above)
	@cd tests/monitoring && $(abspath $(VENV))/bin/mypy --strict check *.py $(call or-else,mend the types named above)
	@cd tests/pages && $(abspath $(VENV))/bin/mypy --strict *.py $(call or-else,mend the types named above)
	@cd $(RELEASE) && $(abspath $(VENV))/bin/mypy --strict *.py $(call or-else,mend the types named above)
	@$(VENV)/bin/pytest --quiet $(RELEASE)
	@cd $(PYTHON_SDK) && .venv/bin/pytest --quiet tests/unit
	@# It warns of types in the generated stubs that only type checkers know.
	@cd $(PYTHON_SDK) && .venv/bin/python -W ignore -m pdoc --output-directory build/docs quorate

.PHONY: check-go
check-go: ## The Go SDK: format, vet, staticcheck, unit tests
	$(call say,The Go SDK: format and lint and units)
	@cd $(GO_SDK) && ! gofmt -l . | grep . $(call or-else,run "make fix")
	@cd $(GO_SDK) && go vet ./... && go tool -modfile=tools/go.mod staticcheck $(GO_WRITTEN) $(call or-else,mend what is named above)
	@cd $(GO_SDK) && go test .

.PHONY: check-typescript
check-typescript: $(TS_INSTALLED) ## The TypeScript SDK and the page: format, lint, types, unit tests, docs
	$(call say,The TypeScript SDK: format and lint and types and units and docs)
	@cd $(TS_SDK) && npm run --silent format $(call or-else,run "make fix")
	@cd $(TS_SDK) && npm run --silent lint $(call or-else,"make fix" mends what can be mended safely)
	@cd $(TS_SDK) && npm run --silent build && npm run --silent types && npm run --silent build:tests
	@cd $(TS_SDK) && npm test --silent
	@cd $(TS_SDK) && npm run --silent docs
	@cd $(TS_SDK) && npm run --silent page | diff -q - ../../$(PAGE) $(call or-else,run "make page")

.PHONY: check-java
check-java: ## The Java SDK: format, lint, unit tests, docs
	$(call say,The Java SDK: format and lint and units and docs)
	@$(call maven,spotless:check test javadoc:javadoc) $(call or-else,"make fix" mends the format)

.PHONY: check-released-apis
check-released-apis: $(BASELINES:=/built) $(JAVA_BUILT) ## The SDKs have everything that their released versions have
	$(call say,The SDKs have everything that their released versions have)
	@sdk-bindings/tools/at-once \
	  $(foreach sdk,python go typescript java,'$(foreach folder,$(BASELINES),tests/released/api $(sdk) $(folder) &&) true') \
	  $(call or-else,keep what was released and add beside it)

.PHONY: check-lint
check-lint: ## Clippy finds nothing; in the core also nothing of what server/core/clippy.toml bans
	$(call say,Clippy finds nothing)
	@cargo clippy --locked --workspace --all-targets -- -D warnings $(call or-else,"make fix" mends what can be mended safely)

.PHONY: check-core
check-core: ## The core builds where there are neither sockets nor a clock
	$(call say,The core builds for $(BARE))
	@if command -v rustup >/dev/null && ! rustup target list --installed | grep -qx $(BARE); then \
	  echo 'Adding the target to the Rust toolchain'; rustup target add $(BARE); fi
	@cargo check --locked -p quorate-core --target $(BARE) $(call or-else,the core must not depend on std)

.PHONY: check-docs
check-docs: ## The Rust documentation builds without a warning
	$(call say,The Rust documentation builds without a warning)
	@RUSTDOCFLAGS='-D warnings' cargo doc --locked --workspace --no-deps $(call or-else,mend the links and examples named above)

.PHONY: check-tests
check-tests: ## Unit, API, SDK and process tests, doc tests, and the fixed seeds of the simulator
	$(call say,Tests of all crates but tests/)
	@cargo test --locked --workspace --exclude quorate-tests

# The steps of verify.
.PHONY: test-programs check-computing check-with-agents
test-programs: $(PREVIOUS_BUILT)
	$(call say,Building the tests of all crates)
	@.ci/tests build

check-computing:
	$(call say,Tests of the simulator and doc tests)
	@.ci/tests computing

check-with-agents:
	$(call say,Tests of all crates and whole-system tests)
	@$(UPGRADING) QUORATE_TEST_PROGRAMS=$(abspath $(TARGET))/debug .ci/tests waiting
	$(go-driver)
	$(check-sdks)
	$(check-released)

.PHONY: check-sdks
check-sdks: build drivers ## The packages of the SDKs, installed into empty projects; the page in a browser; conformance; the docs
	$(check-sdks)

.PHONY: check-install
check-install: build ## Installs the SDKs from git and runs their first programs, as their READMEs say (minutes); ARGS=python
	@$(WITH_CLUSTER) sdk-bindings/tools/check_install $(ARGS)

.PHONY: check-pages
check-pages: check-machine build $(BUF) $(VENV)/installed ## What README.md and the pages of docs/ say is what happens (root; two minutes); PAGES=docs/start.md
	cargo build --locked -p quorate --example watch_members
	@tests/pages/check $(TARGET)/debug $(PAGES) $(call or-else,mend the pages named above or what they describe)

.PHONY: drivers
drivers: $(BUF) $(VENV)/installed $(TS_BUILT) $(JAVA_BUILT)
	$(call say,Building the drivers of the conformance scenarios)
	cargo build --locked -p quorate-tests --bin quorate-conformance --bin quorate-conformance-rust
	cargo build --locked -p quorate --example watch_members
	$(go-driver)

.PHONY: conformance
conformance: build drivers ## Plays tests/conformance with every SDK (two minutes); ARGS='--only python --scenario failover', ARGS=--write
	$(call say,Playing the conformance scenarios with every SDK)
	@QUORATE_TEST_PROGRAMS=$(abspath $(TARGET))/debug $(TARGET)/debug/quorate-conformance $(ARGS)

.PHONY: check-released
check-released: build drivers check-released-apis ## What was made for a release works: SDKs, commands, configuration, data (root)
	$(check-released)

.PHONY: check-upgrade
check-upgrade: $(PREVIOUS_BUILT) ## Builds the previous releases, and takes running clusters to this one and back; FROM_COMMITS=b8a8264 ARGS=all_agents_stop
	$(call say,Clusters go from the previous release to this one and back)
	cargo build --locked --workspace --bins --test upgrade
	@$(UPGRADING) QUORATE_TEST_PROGRAMS=$(abspath $(TARGET))/debug \
	  cargo test --locked --workspace --test upgrade -- $(ARGS)

.PHONY: check-monitoring
check-monitoring: build ## Every alert of server/monitoring fires on real agents, and the dashboard shows their metrics (a minute)
	$(call say,Every alert fires on real agents; the dashboard shows their metrics)
	@$(SHARING) tests/monitoring/check $(TARGET)/debug

.PHONY: check-system
check-system: check-machine $(PREVIOUS_BUILT) ## The whole-system tests of tests/: real processes in network namespaces (root)
	$(call say,Whole-system tests: real processes in network namespaces)
	@$(UPGRADING) cargo test --locked -p quorate-tests

.PHONY: faults
faults: build ## A database, a web server and a virtual address through twenty faults (four minutes; root, PostgreSQL); ARGS='--only cut'
	cargo build --locked --quiet -p quorate-tests --bin quorate-faults
	@QUORATE_TEST_PROGRAMS=$(abspath $(TARGET))/debug $(TARGET)/debug/quorate-faults $(ARGS)

.PHONY: campaign
campaign: ## Runs the simulator over SEEDS=20000 seeds from FROM=1; a seed that fails is printed with its replay command
	$(call say,Simulating $(SEEDS) seeds from $(FROM))
	cargo build --locked --release -p quorate-sim
	@$(TARGET)/release/quorate-sim --seeds $(SEEDS) --from $(FROM) --jobs $(JOBS)

.PHONY: seeds
seeds: ## Runs all of the simulator's checked seeds (minutes); the checks run a twelfth of them
	cargo build --locked --release -p quorate-sim
	@$(TARGET)/release/quorate-sim --checked --jobs $(JOBS)

.PHONY: returns
returns: ## Brings machines back to a cluster of five, RETURNS=200 times: restored, copied, damaged, empty, with wrong clocks (an hour)
	cargo build --locked --workspace --bins
	QUORATE_RETURNS=$(RETURNS) cargo test --locked -p quorate-tests --test membership returns:: -- --nocapture

.PHONY: model
model: ## Explores every order of events for three nodes, within larger bounds than the checks do (minutes)
	cargo test --locked --release -p quorate-sim --test model --test lease -- --ignored --nocapture

.PHONY: bench
bench: check-machine ## Measures views beside Corosync and Serf, quorum, writes and locks beside etcd and ZooKeeper, an address that moves beside keepalived, services whose node is killed, failover between sites, in target/benchmark (root; an hour); ARGS='--quick', '--only quorum', '--no-peers'
	@case ' $(ARGS) ' in *' --no-peers '*) ;; *) tests/benchmark/install-peers ;; esac
	$(call say,Measuring)
	cargo build --locked --release -p quorate-tests --bin quorate-benchmark
	@$(TARGET)/release/quorate-benchmark --out $(TARGET)/benchmark $(ARGS)

.PHONY: bench-sdks
bench-sdks: $(VENV)/installed $(TS_INSTALLED) ## Measures what each SDK costs beside the bare stub of its language (5 minutes); ARGS=--write
	$(call say,Building release agents)
	cargo build --locked --release -p quorate-agent -p quorate-cli
	cargo build --locked --release -p quorate-tests --bin quorate-overhead
	$(call say,Measuring)
	@sdk-bindings/tools/with-cluster $(TARGET)/release sdk-bindings/tools/bench_sdks $(TARGET)/release $(ARGS)

.PHONY: scale
scale: ## Runs the experiments of the Rapid paper with a thousand simulated nodes (20 minutes); ARGS='--nodes 200 crash' narrows, '--sites 100 --nodes 100' simulates sites
	$(call say,Simulating)
	cargo build --locked --release -p quorate-tests --bin quorate-scale
	@$(TARGET)/release/quorate-scale $(ARGS)

.PHONY: check-fuzz
check-fuzz: ## Replays the kept fuzzing inputs and seeded mutations of them; check-tests does so too
	$(call say,Replaying what was found by fuzzing)
	@cargo test --locked -p quorate-agent --test fuzz -- --nocapture

.PHONY: need-fuzz
need-fuzz:
	@cargo fuzz --version >/dev/null 2>&1 || { echo 'cargo-fuzz is needed: cargo install cargo-fuzz --locked' >&2; exit 1; }

.PHONY: fuzz-corpus
fuzz-corpus: ## Unpacks the kept fuzzing inputs into server/fuzz/target/corpus, a folder for each target
	@for target in $(FUZZ); do rm -rf $(FUZZ_CORPUS)/$$target; mkdir -p $(FUZZ_CORPUS)/$$target; \
	  tar -xf server/fuzz/corpus/$$target.tar -C $(FUZZ_CORPUS)/$$target; done

.PHONY: fuzz
fuzz: need-fuzz fuzz-corpus ## Fuzzes all decoders of outside input for TIME=3600 seconds in all; `make fuzz-minimize` keeps what it found
	@for target in $(FUZZ); do mkdir -p $(FUZZ_FOUND)/$$target; printf '\n== Fuzzing %s\n' $$target; \
	  dict=server/fuzz/$$target.dict; [ -f $$dict ] && dict=-dict=$$dict || dict=; \
	  $(FUZZ_RUN) $$target $(FUZZ_FOUND)/$$target $(FUZZ_CORPUS)/$$target -- $$dict \
	    -max_total_time=$$(( $(TIME) / $(words $(FUZZ)) )) -max_len=16384 -rss_limit_mb=1024 -timeout=20 \
	    -print_final_stats=1; done

# The files are the same on every machine: sorted names, no times and no owners.
.PHONY: fuzz-minimize
fuzz-minimize: need-fuzz fuzz-corpus ## Reduces the kept and the found fuzzing inputs to few with the same coverage, and packs them into server/fuzz/corpus
	@for target in $(FUZZ); do mkdir -p $(FUZZ_FOUND)/$$target; rm -rf $(FUZZ_FOUND)/kept; mkdir -p $(FUZZ_FOUND)/kept; \
	  $(FUZZ_RUN) $$target $(FUZZ_FOUND)/kept $(FUZZ_FOUND)/$$target $(FUZZ_CORPUS)/$$target -- -set_cover_merge=1 \
	    -use_counters=0 -max_len=16384; \
	  server/fuzz/pack $(FUZZ_FOUND)/kept server/fuzz/corpus/$$target.tar; done

.PHONY: mutants
mutants: ## Breaks the core in many ways, one at a time, and shows which checker notices within the checked seeds (10 minutes)
	@server/sim/mutants/run

##@ Changing

.PHONY: stubs
stubs: $(GENERATORS) ## Generates the stubs of all SDKs from the schema
	$(call say,Generating the Rust stubs)
	cargo run --quiet -p quorate-codegen
	$(call say,Generating the stubs of the other SDKs)
	proto/tools/generate

.PHONY: fix
fix: stubs page ## Formats code and schema, generates the stubs anew, and mends what Clippy can mend safely
	$(call say,Formatting the schema)
	$(BUF) format --write proto
	$(call say,Mending what Clippy can mend)
	cargo clippy --fix --workspace --all-targets --allow-dirty --allow-staged
	$(call say,Formatting Rust code)
	cargo fmt --all
	$(call say,Mending and formatting the Python SDK)
	cd $(PYTHON_SDK) && .venv/bin/ruff check --quiet --fix . && .venv/bin/ruff format --quiet .
	$(call say,Formatting the SDKs for Go and TypeScript and Java)
	cd $(GO_SDK) && gofmt -w .
	cd $(TS_SDK) && npm run --silent fix
	$(call maven,spotless:apply)

.PHONY: page
page: $(TS_INSTALLED) ## Makes the page that agents serve to browsers anew from sdk-bindings/typescript/page
	cd $(TS_SDK) && npm run --silent page >../../$(PAGE)

.PHONY: page-dev
page-dev: $(TS_INSTALLED) ## Serves the page from this checkout at port 7600, with the calls of a running agent; AGENT=127.0.0.1:7601
	@node $(TS_SDK)/tools/serve_page.mjs $(AGENT)

.PHONY: release-api
release-api: $(BUF) ## At a release: makes the present schema the one that later changes are compared with
	$(call say,Renewing $(RELEASED))
	$(BUF) build proto --exclude-source-info --output $(RELEASED)

.PHONY: release-typescript-api
release-typescript-api: $(TS_INSTALLED) ## At a release: adds the present API of the TypeScript SDK to the recorded one
	cd $(TS_SDK) && node tools/list_api.mjs | LC_ALL=C sort --unique --output=$(abspath $(TS_API)) - $(abspath $(TS_API))

##@ Packaging

.PHONY: packages
packages: $(if $(PROGRAMS),,static-programs) ## Debian packages, an archive for any Linux, and symbols, in target/packages; PROGRAMS=DIR packs ready programs
	$(call say,Packing)
	@server/packaging/build $(or $(PROGRAMS),$(TARGET)/$(STATIC)/dist) $(PACKAGES)

# The C parts, ring and mimalloc, are compiled for musl, too.
FOR_MUSL = CC_$(subst -,_,$(STATIC))=musl-gcc RUSTFLAGS='-C link-arg=-Wl,--build-id=sha1'

.PHONY: static-programs
static-programs: ## The programs of a release, in target/TRIPLE/dist
	$(call say,Building static programs (minutes))
	@command -v musl-gcc >/dev/null || { echo 'musl-gcc was not found: on Debian, apt-get install musl-tools' >&2; exit 1; }
	@if command -v rustup >/dev/null && ! rustup target list --installed | grep -qx $(STATIC); then \
	  echo 'Adding the target to the Rust toolchain'; rustup target add $(STATIC); fi
	$(FOR_MUSL) cargo build --locked --profile dist --target $(STATIC) -p quorate-agent -p quorate-cli

.PHONY: check-packages
check-packages: packages ## Installs, upgrades and removes the packages in a Debian of their own, with systemd (root); PROGRAMS=DIR
	$(call say,The packages work)
	@server/packaging/check $(PACKAGES)

##@ Releasing

# docs/internals/releases.md describes these targets. Variables of the command line reach the scripts through the environment.
.PHONY: release
release: ## Checks, packs, commits and tags VERSION=1.2.0, then starts NEXT=1.3.0; pushes nothing; PROGRAMS=DIR, SKIP=CHECK,...
	@TARGET='$(TARGET)' $(RELEASE)/release.py

.PHONY: check-dependencies
check-dependencies: release-tools ## Everything that is shipped has an allowed licence and no known vulnerability; RUSTSEC_DB=DIR, OSV_DB=DIR
	$(call say,Checking licences and known vulnerabilities)
	@$(RELEASE)/checks.py

.PHONY: version
version: ## Sets VERSION=1.2.0 in all manifests, lock files and SDKs
	@$(RELEASE)/versions.py '$(VERSION)'

.PHONY: release-tools
release-tools: $(RELEASE_TOOLS)/installed $(TS_INSTALLED)

$(RELEASE_TOOLS)/installed: $(RELEASE)/tools.yml
	$(call say,Installing the tools of the release command)
	@command -v micromamba >/dev/null || { echo 'micromamba was not found: install it from mamba.readthedocs.io' >&2; exit 1; }
	rm -rf $(RELEASE_TOOLS)
	micromamba create --quiet --yes --prefix $(abspath $(RELEASE_TOOLS)) --file $<
	@touch $@

##@ Tools

.PHONY: tools
tools: $(GENERATORS) $(TS_INSTALLED) ## Installs buf and the generators into proto/tools, and the SDKs' tools beside each, as pinned
	@printf 'buf %s at %s\n' "$$($(BUF) --version)" '$(BUF)'

# Anew whenever the lock file is newer than what was installed from it.
$(BUF): $(TOOLS)/package.json $(TOOLS)/package-lock.json
	$(call say,Installing buf)
	@command -v npm >/dev/null || { echo 'npm was not found: install node (20 or later) with npm' >&2; exit 1; }
	npm ci --prefix $(TOOLS) --ignore-scripts --no-audit --no-fund
	@touch $(BUF)

$(VENV)/installed: $(PYTHON_SDK)/pyproject.toml
	$(call say,Installing the tools of the Python SDK)
	@python3 -c 'import sys, ensurepip, venv; sys.exit(sys.version_info < (3, 11))' 2>/dev/null \
	  || { echo 'Python 3.11 or later is needed, with venv (on Debian: apt-get install python3-venv)' >&2; exit 1; }
	python3 -m venv --clear $(VENV)
	$(VENV)/bin/pip install --quiet --disable-pip-version-check --editable '$(PYTHON_SDK)[dev]'
	@touch $@

$(TS_INSTALLED): $(TS_SDK)/package.json $(TS_SDK)/package-lock.json
	$(call say,Installing the tools of the TypeScript SDK)
	npm ci --prefix $(TS_SDK) --ignore-scripts --no-audit --no-fund
	@touch $@

$(TS_BUILT): $(TS_INSTALLED) $(shell find $(TS_SDK)/src $(TS_SDK)/conformance/*.ts -name '*.ts' 2>/dev/null)
	@cd $(TS_SDK) && npm run --silent build && npm run --silent build:tests

$(TARGET)/released/%/built: tests/released/build | $(VENV)/installed $(TS_INSTALLED)
	$(call say,Building the SDKs of release $*)
	@tests/released/build $(@D) $*

$(PREVIOUS)/%/built: tests/upgrade/build
	$(call say,Building the programs of release $*)
	@tests/upgrade/build $(@D) $*

$(JAVA_BUILT): $(JAVA_SDK)/pom.xml $(wildcard proto/quorate/v1/*.proto) \
    $(shell find $(JAVA_SDK)/{src,conformance,tools} -name '*.java' 2>/dev/null)
	$(call say,Building the Java SDK)
	@$(call maven,process-test-classes)
	@touch $@

.PHONY: clean
clean: ## Removes what was built and installed
	cargo clean
	rm -rf $(TOOLS)/node_modules $(RELEASE_TOOLS) $(VENV) $(TS_SDK)/{node_modules,dist,build,conformance/dist} $(JAVA_SDK)/target
