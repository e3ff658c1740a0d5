SHELL := /bin/bash
.SHELLFLAGS := -o pipefail -euc
.DEFAULT_GOAL := help

GO   ?= go
GCL  ?= golangci-lint
FUZZ ?= 30s
SOAK ?= 1h
PKG  ?= ./...
# More flags for "make test" and "make scenarios".
TEST_FLAGS ?=
# The other modules that "make build", "make test", "make lint" and "make race" cover.
MODULES ?= otelsegue examples/integrations test/external test/platform/kubernetes
EXTERNAL := $(GO) -C test/external
# Leaves out the default tests of a package that also has tests behind a tag.
TAGGED := "$(CURDIR)/.ci/tagged"
# With two versions, the default tests of e2e are worth running again.
ifndef E2E_FORMER
E2E_FLAGS := -exec '$(TAGGED) e2e'
endif
# Compiler flags for code that is only analyzed, or that runs for seconds.
UNOPTIMIZED := -N -l -dwarf=false
# The tests that "make race" runs and skips. It is spared two simulations, because others run the same code.
RUN  ?= .
SKIP ?= ^Test(DeadlyHandlers|UnluckyHandlers)$$
# The packages with tests behind the tag "scenarios": those that test whole clusters, and the components.
SIMULATED ?= ./test/scenario/service ./test/scenario/rollout ./test/scenario/storage ./test/search/...
SCENARIOS ?= $(SIMULATED) ./test/scenario/stored ./node ./node/internal/core/memlimit ./node/internal/operate/archive ./node/internal/operate/backup ./node/internal/storage/retain ./handoff/internal/protocol ./cluster ./cluster/internal/succession ./cmd/segue/internal/cli
TIMEOUT   ?= 30m
# The tests of "make explore", "make powerloss" and "make endurance".
SEARCHES  ?= TestExploreLarge
STORES    ?= Embedded|PostgreSQL
ENDURANCE ?= EveryNodeIsReplaced|OneReplacesOne|PausedOwnersAreGivenUp|LeaderIsKilled

# The first seed of a simulation, and the order of shuffled tests. CI fixes it.
SEED   ?= $(shell date +%s)
# The simulation of clusters: how many seeds on each of two processors, how many pauses.
RUNS   ?= 25
PAUSES ?= 200
# The number of scenarios of the orchestrator and of the swarm, and of pairs of releases.
SEEDS  ?= 500
# The large cluster.
NODES  ?= 100
SHARDS ?= 256
# A simulation runs on one processor, and keeps its files in memory.
SIMULATION_ENV := env GOMAXPROCS=1 GOGC=400 $(shell [ ! -w /dev/shm ] || echo TMPDIR=/dev/shm)
SIMULATE := $(GO) test -count=1 -timeout=2h -exec '$(SIMULATION_ENV)'
# With this runtime a seed repeats exactly. REPLAY=off selects the ordinary one, which preempts goroutines.
REPLAY ?= on
SEEDED := -tags scenarios $(if $(filter off,$(REPLAY)),,-overlay=dist/replay/overlay.json)

# Release archives.
VERSION   := $(shell sed -n 's/^const Version = "\(.*\)"/\1/p' version.go)
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
DIST      ?= dist/release
SHA256    ?= $(shell command -v sha256sum || echo shasum -a 256)

# The releases of the example that images are built of.
RELEASES := 1.0.0 1.0.1
# Compose 2, or else 1.29.
COMPOSE  ?= $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)
# Where cookie and token of the containers are, and who reads them: the user who
# makes them, but never root.
SEGUE_SECRETS ?= ./dist/secrets
SEGUE_USER    ?= $(shell [ $$(id -u) = 0 ] && echo 65532:65532 || echo $$(id -u):$$(id -g))
export SEGUE_SECRETS SEGUE_USER
# Compose reads both from this file when it runs without make.
ENV_FILE ?= .env
AS_ROOT := $(shell [ $$(id -u) = 0 ] && echo env || echo sudo -n)
# The CLI, asking one node of the containers.
ADMIN := $(GO) run ./cmd/segue --addr http://$(or $(SEGUE_PUBLISH),127.0.0.1):7981 --token-file $(SEGUE_SECRETS)/admin-token

# The targets that "make help" shows.
COMMON := check test scenarios lint fmt docs demo ci
DESCRIBE := awk -F ':.*\#\# ' '/^[a-z0-9-]+:.*\#\# / { printf "  %-16s %s\n", $$1, $$2 }'

.PHONY: help help-all
help: ## list the targets that a contributor needs
	@for target in $(COMMON); do grep "^$$target:" Makefile; done | $(DESCRIBE)
	@echo '"make help-all" lists all targets.'

help-all: ## list all targets
	@$(DESCRIBE) Makefile | sort

.PHONY: build darwin test scenarios programs race e2e redeploy api versions endurance soak netns peers fuzz bench docs tutorial browser golden fmt lint tidy
build: ## compile and vet everything for this platform
	$(GO) list -export $(PKG) >/dev/null # unlike "go build", it links no program
	$(GO) vet $(PKG) ./.ci/replay ./.ci/stylecheck ./.ci/typecheck
	for module in $(MODULES); do $(GO) -C $$module build ./...; done
	[[ "$(MODULES)" != *test/platform/kubernetes* ]] || $(GO) -C test/platform/kubernetes vet -tags kubernetes .

darwin: ## check the types of everything for macOS
	$(GO) test ./.ci/typecheck
	$(GO) run ./.ci/typecheck darwin . $(PKG)
	$(GO) run ./.ci/typecheck darwin examples/integrations ./...
	$(GO) run ./.ci/typecheck darwin test/external ./...

.PHONY: darwin-vet
darwin-vet: ## compile and vet everything for macOS
	GOOS=darwin $(GO) vet -tags scenarios -gcflags='all=$(UNOPTIMIZED)' $(PKG)
	GOOS=darwin $(EXTERNAL) vet -gcflags='all=$(UNOPTIMIZED)' ./...

test: ## run the default tests of all modules; they need only Go
	$(GO) test $(TEST_FLAGS) $(PKG)
	[[ "$(MODULES)" != *otelsegue* ]] || $(GO) -C otelsegue test ./...
	[[ "$(MODULES)" != *examples/integrations* ]] || $(GO) -C examples/integrations test ./...
	[[ "$(MODULES)" != *test/external* ]] || $(EXTERNAL) test ./...

scenarios: ## run the longer scenarios with whole clusters, and the small searches; they need only Go
	GOGC=400 $(GO) test -tags scenarios -exec '$(TAGGED) scenarios' -timeout=$(TIMEOUT) $(TEST_FLAGS) $(SCENARIOS)

programs: ## run the tests that compile programs, or run the demo or a benchmark
	$(GO) test -tags programs -count=1 -exec '$(TAGGED) programs' ./cmd/segue/internal/cli ./cmd/segue/internal/bench ./node ./test/process/docs ./test/process/ci

.PHONY: repeat
repeat: ## run the default tests REPEATS times in orders drawn from SEED; BUSY=on adds a busy loop on each processor
	loops=; trap '[ -z "$$loops" ] || kill $$loops' EXIT; \
	for _ in $(if $(filter on,$(BUSY)),$$(seq $$(getconf _NPROCESSORS_ONLN))); do \
	  while kill -0 $$$$ 2>/dev/null; do :; done & loops+=" $$!"; done; \
	$(GO) test -count=1 -timeout=0 -exec '"$(CURDIR)/.ci/repeat" $(SEED) $(or $(REPEATS),10)' $(PKG)

# The standard library's arithmetic for TLS handshakes is not instrumented, because simulations spend much time in it.
RACE := -race -gcflags=crypto/internal/fips140/edwards25519/...=-race=false -gcflags=crypto/internal/fips140/mlkem=-race=false
RACE_TAGS ?= programs,scenarios
# By default, each of the test programs would sleep for a second at its exit.
# Clearing the shadow of a buffer in place is cheaper than mapping it again.
race: export GORACE ?= atexit_sleep_ms=0 clear_shadow_mmap_threshold=4194304
race: export CGO_ENABLED = 1
# The uninstrumented packages would otherwise allocate without telling the detector, which then reports races on reused memory.
race: export GOEXPERIMENT = nosizespecializedmalloc
race: ## run the packages that use goroutines under the race detector, uncached and shuffled
	packages=$$(.ci/concurrent -tags=$(RACE_TAGS) $(PKG)); [ -n "$$packages" ] || echo 'no test in $(PKG) starts a goroutine'; \
	[ -z "$$packages" ] || $(GO) test $(RACE) -tags=$(RACE_TAGS) -vet=off -shuffle=$(SEED) -count=1 -p 2 -timeout=45m -run='$(RUN)' -skip='$(SKIP)' \
	  -exec '"$(CURDIR)/.ci/race-exec" env GOEXPERIMENT= CGO_ENABLED=$(shell $(GO) env CGO_ENABLED)' $$packages
	for module in $(MODULES); do $(GO) -C $$module test $(RACE) -vet=off -shuffle=$(SEED) -count=1 -p 1 -timeout=10m ./...; done

e2e: ## kill real processes at every step of a session
	$(EXTERNAL) test -tags e2e $(E2E_FLAGS) -count=1 -timeout=15m -parallel=4 ./e2e

versions: ## run e2e with two Segue versions; the old nodes run the previous release
	$(GO) -C "$$(.ci/previous)/test/external" test -tags e2e -c -o $(CURDIR)/dist/former.test ./e2e
	E2E_FORMER=$(CURDIR)/dist/former.test $(MAKE) e2e

redeploy: ## replace, roll out and kill real processes, including those of the previous release; needs PostgreSQL's server programs
	$(GO) test -tags e2e -count=1 -timeout=25m -parallel=4 -v ./test/process/redeploy

.PHONY: badreleases
badreleases: ## deploy ROLLOUTS releases that panic, hang or exit, without a store and on each; needs PostgreSQL's server programs
	$(GO) test -tags e2e -count=1 -timeout=2h -parallel=3 -v -run TestBadReleases ./test/process/redeploy -args -rollouts $(or $(ROLLOUTS),50)

.PHONY: trials platform-trials
trials: ## deploy 17 faulty releases and a sound one under clients, then again with a new feature; TRIALS selects some; leaks and loops need a quiet machine
	$(GO) test -tags e2e -count=1 -timeout=2h -v -run '$(TRIALS)' ./test/rooms

platform-trials: image dist/systemd.tar ## deploy releases with faulty routes under Swarm and systemd; needs root and debootstrap
	CGO_ENABLED=0 GOOS=linux $(GO) build -trimpath -ldflags '-s -w' -o dist/image/donation-rooms ./test/rooms/service
	$(GO) test -count=1 -tags container,engine -timeout 35m -v -run 'FaultyRoutes/$(TRIALS)' \
	  -exec "$(AS_ROOT) unshare --net --mount --propagation slave" ./test/platform/containers

.PHONY: differential passing deploys
differential: ## compare SEEDS generated requests, starting at SEED, when passed to another node and when served directly
	$(GO) test -count=1 -timeout=2h ./node/internal/release/traffic/differential -args -seed $(SEED) -seeds $(SEEDS)

passing: ## pass clients between real processes of this version and of the previous release
	$(GO) test -tags e2e -count=1 -timeout=10m ./test/process/passing

deploys: ## deploy DEPLOYS releases that each add or remove a feature, behind the guide's nginx under mixed traffic; BUSY=on relaxes the latency gate; Linux only
	$(EXTERNAL) test -tags e2e -count=1 -timeout=2h -v -run TestGoodDeploys ./traffic -args -deploys $(or $(DEPLOYS),20) $(if $(filter on,$(BUSY)),-busy)

api: ## check the types of the examples and guides of the previous release against this source; needs the Git history
	$(GO) test -tags e2e -count=1 -run TestPreviousReleaseCompiles ./test/process/api

endurance: ## replace all nodes 50 times, pause 200 owners and kill leaders, and judge the pauses; needs a quiet machine
	E2E_TIMES=$(or $(E2E_TIMES),25) $(EXTERNAL) test -tags e2e -count=1 -timeout=2h -v -run '$(ENDURANCE)' ./e2e -args -judge-times

soak: ## kill nodes at every step of a session for SOAK
	mkdir -p dist
	$(EXTERNAL) test -tags soak -count=1 -timeout=0 -v -run TestSoak ./e2e -args -budget $(SOAK) -progress $(CURDIR)/dist/soak.json

netns: ## inject every fault into six hosts with their own networks and disks; needs root
	$(EXTERNAL) test -tags e2e,netns -count=1 -timeout=10m -v -exec "$(AS_ROOT)" -run 'TestFaults|TestMachineSlowsThenDies' ./e2e -args -fault-seed $(SEED)

.PHONY: failover throttled
failover: ## measure the outages after KILLS crashes and lost machines beside the previous release, and in clusters of both versions
	$(GO) test -tags e2e -count=1 -timeout=40m -parallel=2 -v -run 'Outages|Mixed' ./test/process/failover -args -kills $(or $(KILLS),10)

throttled: ## run saturated nodes with the shortest failover time for ten minutes, each limited to MILLICORES; needs root
	$(GO) build -o dist/failover/current/ ./test/process/failover/service
	$(GO) test -tags e2e -count=1 -timeout=20m -v -exec "$(AS_ROOT)" -run Throttled ./test/process/failover \
	  -args -programs $(CURDIR)/dist/failover -millicores $(or $(MILLICORES),100)

.PHONY: powerloss
powerloss: ## kill all nodes of a durable cluster KILLS times on each store; needs PostgreSQL's server programs
	$(GO) test -tags postgres -count=1 -timeout=2h -v -run '$(STORES)' ./test/process/powerloss -args -kills $(or $(KILLS),10)

.PHONY: postgres
postgres: ## the tests that need PostgreSQL's server programs; each starts its own server
	$(GO) test -tags postgres -exec '$(TAGGED) postgres' -count=1 -timeout=10m ./store/pgstore
	$(GO) test -tags postgres -count=1 -timeout=10m -run Postgres ./test/scenario/stored ./test/scenario/rollout ./test/scenario/storage

.PHONY: surroundings
surroundings: ## run nodes with broken logs, signals, removed directories, no file descriptors, little memory and hanging services
	$(GO) test -tags e2e -count=1 -timeout=8m -parallel=4 ./test/process/surroundings ./test/process/memorycap

.PHONY: overload
overload: ## flood, kill and replace nodes under limits of memory and CPU, slow syncs and latency, as drawn from SEED; Linux only
	$(GO) test -tags e2e -count=1 -timeout=14m -parallel=4 ./test/process/overload -args -seed $(SEED)

.PHONY: passivation
passivation: ## create, restart and roll out PROCESSES of 1 KiB on nodes limited to LIMIT MiB; Linux only
	$(GO) test -tags e2e -count=1 -timeout=2h -v -run LargerThanMemory ./test/scenario/storage -processes $(or $(PROCESSES),100000) -limit $(or $(LIMIT),96)

.PHONY: redis
redis: ## compare the kv example with redis-server, and test the benchmarks' Redis replica; each starts its own server
	$(EXTERNAL) test -tags peers -count=1 -timeout=5m ./redis
	$(GO) test -tags peers -count=1 -run TestReplicatedWrites ./cmd/segue/internal/bench

peers: ## test the systems that the benchmarks compare with; needs redis-server and erlang-base
	$(GO) test -tags peers -run TestPeers -count=1 ./cmd/segue/internal/bench

.PHONY: fanout
fanout: ## compare streams with centrifuge; needs redis-server and a quiet machine
	$(EXTERNAL) test -tags peers -count=1 -timeout=30m -v ./fanout

fuzz: ## run every fuzz target for FUZZ
	@for p in $$($(GO) list $(PKG)); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz' || true); do \
	    $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZ) -fuzzminimizetime 100x $$p; done; done

bench: ## run the benchmarks, with output for benchstat
	$(GO) test -tags scenarios -run '^$$' -bench . -benchmem -count 10 $(PKG)

docs: ## regenerate the reference pages from the code
	$(GO) test -tags programs -count=1 -run Reference ./test/process/docs -update
	$(GO) test -count=1 -run TestListMatchesTheSource ./test/process/api -update

tutorial: ## run the tutorial, the production guide and segue dev outside the checkout; needs curl, nginx and promtool
	$(GO) test -tags e2e -count=1 -run 'TestTutorial|TestProductionGuide|TestDev' ./test/process/docs

.PHONY: gates
gates: ## test gates against Prometheus and beside the released version, and search all output for secrets; needs prometheus and postgresql
	$(GO) test -tags e2e,prometheus -count=1 -timeout=10m -v ./test/process/gates

.PHONY: routers
routers: ## test the gates behind chi, gin, echo, gorilla, grpc-go and Connect
	$(EXTERNAL) test -tags e2e -count=1 -timeout=10m -parallel=8 ./routers

browser: ## test live pages and the dashboard in headless Chromium; needs nginx; SCREENSHOT=FILE and SCREENSHOTS=DIR save their pages
	$(EXTERNAL) test -tags browser -count=1 -timeout=7m -v ./browser $(if $(SCREENSHOT),-screenshot $(abspath $(SCREENSHOT))) \
	  $(if $(SCREENSHOTS),-screenshots $(abspath $(SCREENSHOTS)))

golden: ## write the golden files that do not exist yet
	UPDATE_GOLDEN=1 $(GO) test -tags scenarios -count=1 $(PKG)

fmt: ## format and order imports
	$(GCL) fmt

lint: ## run golangci-lint, verify its configuration, and run .ci/stylecheck
	$(GO) test ./.ci/stylecheck
	git ls-files --cached --others --exclude-standard '*.go' ':!*/testdata/*' | grep -vxFf <(git ls-files --deleted) | xargs $(GO) run ./.ci/stylecheck
	$(GCL) config verify
	$(GCL) run $(PKG)
	for module in $(MODULES); do (cd $$module && $(GCL) run); done
	$(GCL) fmt -d $(PKG)

.PHONY: workflows vulnerabilities
workflows: ## check the GitHub workflows with actionlint
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

vulnerabilities: ## search the modules that users build for known vulnerabilities; VULNDB names another database
	for module in . otelsegue; do \
	  $(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -C $$module $(if $(VULNDB),-db $(VULNDB)) ./... || failed=1; done; \
	[ -z "$${failed-}" ]

tidy: ## check that go.mod and go.sum are tidy
	$(GO) mod tidy -diff
	$(GO) -C otelsegue mod tidy -diff
	$(GO) -C examples/integrations mod tidy -diff
	$(EXTERNAL) mod tidy -diff
	$(GO) -C test/platform/kubernetes mod tidy -diff
	$(GO) -C .ci/chartcheck mod tidy -diff
	$(GO) mod verify

.PHONY: demo mixed explore searches mutations simulate orchestrate swarm scale ci nightly
demo: ## roll out, undo and roll out again on this machine
	$(GO) run ./cmd/segue demo

mixed: ## run the demo with kills; the old nodes run the previous release
	programs=$$(mktemp -d); trap 'rm -rf "$$programs"' EXIT; \
	cp "$$(.ci/previous ./examples/donation/v1.0.0)" "$$programs"; \
	$(GO) build -o "$$programs" ./examples/donation/v1.0.1; \
	$(GO) run ./cmd/segue demo --processes 2000 --programs "$$programs" --kill -o json

.PHONY: mutants
mutants: ## measure how many mechanical mutants of the examples the gate "answers" stops
	$(SIMULATE) -tags simulation -v ./test/search/mutants

explore: ## explore large configurations of the handoff protocol (about an hour)
	$(GO) test -tags explore -run '$(SEARCHES)' -v -timeout 4h ./handoff/internal/protocol

searches: ## explore the configurations that are too large for "make scenarios"
	$(GO) test -tags explore -count=1 -timeout 1h -run TestExploreMedium ./handoff/internal/protocol

mutations: ## turn off each safeguard of the handoff protocol, and require the search to notice
	$(GO) test -tags explore -count=1 -timeout 1h -run WithoutARule ./handoff/internal/protocol

simulate: ## simulate clusters with twice RUNS seeds, starting at SEED; then with each safeguard disabled, and through 200 releases
	$(GO) list -tags simulation -test -export ./test/search/sim >/dev/null # compiles once for all three
	for first in $(SEED) $$(($(SEED) + 100000)); do \
	  $(SIMULATE) -tags simulation -v -run TestHours ./test/search/sim -args -first $$first -runs $(RUNS) & others="$${others-} $$!"; done; \
	$(SIMULATE) -tags simulation -v -run 'TestWithoutAGuard|TestPauses|TestCrash.*AMirror|TestDurable|TestObservers|TestScale|TestHarmlessHandlers|TestLongOutage' \
	  ./test/search/sim -args -pauses $(PAUSES) || failed=1; \
	$(SIMULATE) -tags simulation -v -run '^TestReleases$$' ./test/scenario/rollout -args -releases 200 || failed=1; \
	for other in $$others; do wait $$other || failed=1; done; [ -z "$${failed-}" ]

.PHONY: overlay replay
overlay: ## generate the seeded runtime
	$(GO) run ./.ci/replay overlay dist/replay

replay: overlay ## require SEEDS seeds of the swarm and of the orchestrator, starting at SEED, to log identically alone and in a batch
	$(GO) test ./.ci/replay
	$(GO) test -c $(SEEDED) -o dist/replay/ ./test/search/swarm ./test/search/sim
	$(GO) run -exec '$(SIMULATION_ENV)' ./.ci/replay compare dist/replay/swarm.test TestSwarm $(SEED) $(SEEDS) & \
	$(GO) run -exec '$(SIMULATION_ENV)' ./.ci/replay compare dist/replay/sim.test TestOrchestrator $(SEED) $(SEEDS) || failed=1; \
	wait $$! && [ -z "$${failed-}" ]

orchestrate: overlay ## simulate SEEDS redeployments by readiness and SIGTERM, starting at SEED
	$(SIMULATE) $(SEEDED) -run TestOrchestrator ./test/search/sim -args -seed $(SEED) -seeds $(SEEDS)

swarm: overlay ## simulate SEEDS combinations of features, faults and mistakes, starting at SEED; logs of failures go to dist/swarm
	mkdir -p dist/swarm
	$(GO) list $(SEEDED) -test -export ./test/search/swarm >/dev/null # compiles once for both halves
	half=$$(($(SEEDS) / 2)); \
	$(SIMULATE) $(SEEDED) -run '^TestSwarm$$' ./test/search/swarm -args -seed $(SEED) -seeds $$half -logs "$(CURDIR)/dist/swarm" & \
	$(SIMULATE) $(SEEDED) -run '^TestSwarm$$' ./test/search/swarm -args -seed $$(($(SEED) + half)) -seeds $$(($(SEEDS) - half)) -logs "$(CURDIR)/dist/swarm" || failed=1; \
	wait $$! && [ -z "$${failed-}" ]

.PHONY: sick
sick: overlay ## simulate SEEDS clusters with one sick machine, starting at SEED; logs of failures go to dist/sick
	mkdir -p dist/sick
	$(GO) list $(SEEDED) -test -export ./test/search/swarm >/dev/null # compiles once for both halves
	half=$$(($(SEEDS) / 2)); \
	$(SIMULATE) $(SEEDED) -run '^TestSickMachine$$' ./test/search/swarm -args -seed $(SEED) -seeds $$half -logs "$(CURDIR)/dist/sick" & \
	$(SIMULATE) $(SEEDED) -run '^TestSickMachine$$' ./test/search/swarm -args -seed $$(($(SEED) + half)) -seeds $$(($(SEEDS) - half)) -logs "$(CURDIR)/dist/sick" || failed=1; \
	wait $$! && [ -z "$${failed-}" ]

.PHONY: applications
applications: overlay ## compare SEEDS generated applications with a model of transactions, starting at SEED; logs of failures go to dist/applications
	mkdir -p dist/applications
	$(GO) list $(SEEDED) -test -export ./test/search/swarm >/dev/null # compiles once for both halves
	half=$$(($(SEEDS) / 2)); \
	$(SIMULATE) $(SEEDED) -run '^TestApplications$$' ./test/search/swarm -args -seed $(SEED) -seeds $$half -logs "$(CURDIR)/dist/applications" & \
	$(SIMULATE) $(SEEDED) -run '^TestApplications$$' ./test/search/swarm -args -seed $$(($(SEED) + half)) -seeds $$(($(SEEDS) - half)) -logs "$(CURDIR)/dist/applications" || failed=1; \
	wait $$! && [ -z "$${failed-}" ]

.PHONY: features
features: overlay ## deploy SEEDS generated pairs of releases in simulated time, starting at SEED; logs of failures go to dist/features
	mkdir -p dist/features
	$(SIMULATE) $(SEEDED) -v ./test/search/features -args -seed $(SEED) -seeds $(SEEDS) -logs "$(CURDIR)/dist/features"

.PHONY: reach
reach: SEEDS = 0
reach: overlay ## take each way into service under each condition, in one cycle of seeds (or SEEDS) from SEED, and print the table
	mkdir -p dist/reach
	$(SIMULATE) $(SEEDED) -v -run '^TestReach$$' ./test/search/swarm -args -seed $(SEED) -seeds $(SEEDS) -logs $(CURDIR)/dist/reach

.PHONY: gate-rates
gate-rates: ## measure false alarms and detection of the errors, latency and resources gates in ROLLOUTS simulated rollouts, with the published seeds
	$(SIMULATE) -tags simulation -v -run TestRates ./node/internal/release/gates -args -rollouts $(or $(ROLLOUTS),200)

scale: ## simulate NODES nodes with SHARDS shards: idle cost, a node failure and a rollout
	$(GO) test -tags simulation -run 'TestScale$$' -count=1 -v -timeout 1h ./test/search/sim -args -nodes $(NODES) -shards $(SHARDS)

.PHONY: check
check: ## check what differs from upstream, or from the commit BASE, without root or Docker
	bash .ci/check

ci: ## run the required checks, the turn's group and what the changes call for, as on a new machine
	bash .ci/run

nightly: ## run the long searches, fuzzing and soak tests with fresh seeds: all PARTS, or those named ("list" prints them)
	bash .ci/nightly $(PARTS)

.PHONY: dist installed
dist: ## build CLI archives for PLATFORMS, with checksums, in DIST
	mkdir -p "$(DIST)"
	stage=$$(mktemp -d); trap 'rm -rf "$$stage"' EXIT; \
	for platform in $(PLATFORMS); do \
	  name=segue_$(VERSION)_$${platform/\//_}; \
	  CGO_ENABLED=0 GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build -trimpath -ldflags '-s -w' -o "$$stage/$$name/segue" ./cmd/segue; \
	  cp LICENSE README.md CHANGELOG.md "$$stage/$$name"; \
	  tar -czf "$(DIST)/$$name.tar.gz" -C "$$stage" $$name; archives="$${archives-} $$name.tar.gz"; done; \
	cd "$(DIST)" && $(SHA256) $$archives >SHA256SUMS

installed: ## test an archive and "go install" of the committed HEAD, outside the checkout
	$(GO) test -tags e2e -count=1 -timeout=8m -v ./test/process/install

.PHONY: image cookie compose up next rollout undo down container variables
image: ## build the example's images, without downloads
	install -d dist/image/root && install -d -m 1777 dist/image/root/data dist/image/root/tmp
	CGO_ENABLED=0 GOOS=linux $(GO) build -trimpath -ldflags '-s -w' -o dist/image/segue ./cmd/segue
	for r in $(RELEASES); do \
	  CGO_ENABLED=0 GOOS=linux $(GO) build -trimpath -ldflags '-s -w' -o dist/image/donation-$$r ./examples/donation/v$$r; \
	  docker build --quiet --build-arg RELEASE=$$r -t segue-donation:$$r .; done

cookie: ## generate the containers' secrets if they are missing
	install -d $(SEGUE_SECRETS)
	for secret in cookie admin-token gateway-token; do \
	  [ -e $(SEGUE_SECRETS)/$$secret ] || $(GO) run ./cmd/segue cookie gen $(SEGUE_SECRETS)/$$secret; done
	if [ $$(id -u) = 0 ]; then chown $(SEGUE_USER) $(SEGUE_SECRETS)/cookie $(SEGUE_SECRETS)/*-token; fi

compose: image cookie ## prepare "docker compose up": images, secrets and .env
	touch "$(ENV_FILE)"
	others=$$(sed -E '/^SEGUE_(SECRETS|USER)=/d' "$(ENV_FILE)"); \
	printf '%s\n' $${others:+"$$others"} "SEGUE_SECRETS=$$SEGUE_SECRETS" "SEGUE_USER=$$SEGUE_USER" >"$(ENV_FILE)"

up: compose ## start three nodes of release 1.0.0 in containers
	$(COMPOSE) up -d
	$(ADMIN) wait leader shards members=3

next: ## start three nodes of release 1.0.1 alongside them, for a manual rollout
	SEGUE_AUTO_ROLLOUT=false $(COMPOSE) --profile next up -d
	$(ADMIN) wait release=1.0.1:3

rollout: ## roll out release 1.0.1 in the containers
	$(ADMIN) rollout start --to 1.0.1 --gate answers --stage-time 1s --watch

undo: ## roll that release back
	$(ADMIN) rollout undo --watch

down: ## remove the containers and their state
	$(COMPOSE) --profile next down --volumes --timeout 30

variables: ## print what the test of the containers has to know
	@echo 'COMPOSE=$(COMPOSE)'

container: ## test the containers: a rollout, a partition and a stop of all old nodes
	$(GO) test -count=1 -tags container -timeout 10m -v ./test/platform/containers

.PHONY: platforms
platforms: image dist/systemd.tar ## run the Swarm stack and the systemd unit in a private Docker engine; needs root, debootstrap and nftables
	$(GO) test -count=1 -tags container,engine -timeout 18m -v -run 'Swarm|Systemd' \
	  -exec "$(AS_ROOT) unshare --net --mount --propagation slave" ./test/platform/containers

dist/systemd.tar:
	root=$$(mktemp -d); trap '$(AS_ROOT) rm -rf "$$root"' EXIT; \
	$(AS_ROOT) debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus bookworm "$$root/debian" >/dev/null; \
	mkdir -p dist; $(AS_ROOT) tar -C "$$root/debian" --exclude=./var/cache/apt -c . >$@.part; mv $@.part $@

.PHONY: chart kubernetes
chart: ## lint, render and strictly decode the Helm chart
	$(GO) -C .ci/chartcheck test -gcflags='k8s.io/...=$(UNOPTIMIZED)' -trimpath -vet=off -count=1 -timeout 1h

kubernetes: ## run the chart on a real Kubernetes cluster, whose first build takes 25 CPU minutes; TESTS selects some; needs root and containerd
	$(GO) -C test/platform/kubernetes test -tags kubernetes -count=1 -timeout=1h -parallel=$(or $(PARALLEL),3) -v -run '$(TESTS)' ./...
