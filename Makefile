# Every target but dist-clients needs Go. "make help-all" says which need more.
# CI calls these targets and nothing else.

GO       ?= go
PKG      ?= ./...
FUZZTIME ?= 10s
BENCH    ?= .
BENCHTIME ?= 1s
COUNT    ?= 10
TIMEOUT  ?= 10m

# An old Go only says that go.mod is invalid. In the module, Go 1.21 and later
# report the toolchain that they fetch for it, if they can.
GO_NEEDED := $(shell awk -F '[ .]' '$$1 == "go" { print $$3 }' go.mod)
GO_FOUND  := $(shell { $(GO) env GOVERSION || (cd / && $(GO) env GOVERSION); } 2>/dev/null)
GO_RECENT := $(shell echo '$(GO_FOUND)' | awk -F . '$$2 + 0 >= $(GO_NEEDED) { print "yes" }')
ifneq ($(filter-out help help-all clean dist-clients,$(MAKECMDGOALS)),)
ifneq ($(GO_RECENT),yes)
$(error Sluice needs Go 1.$(GO_NEEDED) or later, but "$(GO)" is $(or $(GO_FOUND),not installed). Get it from https://go.dev/dl/)
endif
endif

# How long "make soak" runs.
SLUICE_SOAK ?= 10m

# How often each test of "make kills" kills.
SLUICE_KILLS ?= 100

# All targets, and the tests that build the program, use the same flags so that
# they share compiled packages. Tests skip vet because "make vet" runs it.
# Debug information costs a tenth of the compile time, and the linker drops it
# from tests and from "make sluice".
NO_DWARF := -gcflags=all=-dwarf=false
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -buildvcs=false -pgo=off -vet=off $(NO_DWARF) $(if $(GO_FOUND),$(shell $(GO) env GOFLAGS))

# Tests put Unix sockets in temporary directories. On macOS the default one
# takes half of the 103 bytes that such a path may have.
ifeq ($(shell uname -s),Darwin)
export TMPDIR := /private/tmp
endif

# Only build, install and dist use the profile cmd/sluice/default.pgo, because
# it recompiles every package. PGO=off leaves it out.
PGO ?= auto
build install dist test-install arm: GOFLAGS := $(filter-out $(NO_DWARF),$(GOFLAGS))

# Without a tag VERSION is empty, and the constant in cmd/sluice/version.go applies.
VERSION ?= $(shell git describe --tags --match 'v[0-9]*' --dirty 2>/dev/null)
COMMIT  ?= $(shell git describe --always --exclude '*' --abbrev=40 --dirty 2>/dev/null)
STAMP    = -X main.buildVersion=$(VERSION) -X main.buildCommit=$(COMMIT)

.DEFAULT_GOAL := help

DAILY := run demo build install test race check fmt fuzz bench clean help-all

# describe prints the description of each target whose name matches $(1).
describe = awk -F ':.*\#\# ' '/^($(1)):.*\#\# / { printf "  %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: help
help: ## list the targets for daily use
	@$(foreach target,$(DAILY),$(call describe,$(target));)
	@echo
	@echo "  PKG selects packages: make test PKG=./engine/..."

.PHONY: help-all
help-all: ## list all targets
	@$(call describe,[a-z-]+)
	@echo
	@echo "  Variables: PKG=$(PKG) FUZZTIME=$(FUZZTIME) BENCH=$(BENCH) BENCHTIME=$(BENCHTIME) COUNT=$(COUNT)"

.PHONY: run
run: sluice ## build and run the relay: bin/sluice serve
	bin/sluice serve

.PHONY: demo
demo: sluice ## run a relay and simulated agents to answer on the board, until Ctrl-C
	@.ci/demo

# nats-server is built once, outside go.mod.
NATS_VERSION := v2.15.4
NATS := $(or $(SLUICE_NATS_SERVER),bench/out/nats-$(NATS_VERSION)/nats-server)
WITH_NATS = SLUICE_NATS_SERVER='$(abspath $(NATS))'

bench/out/nats-%/nats-server:
	GOBIN='$(abspath $(@D))' $(GO) install -ldflags=-s github.com/nats-io/nats-server/v2@$*

.PHONY: cluster
cluster: sluice $(NATS) ## run three NATS servers, three relays, a proxy and the demo until Ctrl-C
	@$(GO) build -o bin/localcluster ./internal/testrig/localcluster
	@exec bin/localcluster '$(CURDIR)/bin/sluice' '$(abspath $(NATS))'

.PHONY: sluice
sluice: ## build bin/sluice quickly, without profile-guided optimization
	@test -e bin/sluice || echo 'Building bin/sluice (first build: about 3 minutes on two cores, 110 MB of downloads)' >&2
	@$(GO) build -ldflags '-s $(STAMP)' -o bin/sluice ./cmd/sluice

.PHONY: build
build: ## build the optimized bin/sluice with debug symbols, and bin/sluicebench
	$(GO) build -pgo='$(PGO)' -ldflags '$(STAMP)' -o bin/sluice ./cmd/sluice
	$(GO) build -o bin/sluicebench ./cmd/sluicebench

.PHONY: install
install: ## install the optimized sluice in GOBIN (default ~/go/bin)
	$(GO) install -pgo='$(PGO)' -ldflags '-s $(STAMP)' ./cmd/sluice

# nfpm writes the .deb and the .rpm. It is built once, outside go.mod, and mostly
# without optimization to save time. It is pinned: 2.49.2 needs a version of a
# module that not every module proxy serves, so "make dist" would fail there.
NFPM_VERSION := v2.48.0
NFPM      ?= bench/out/nfpm-$(NFPM_VERSION)/nfpm
PLATFORMS ?= linux/amd64 linux/arm64
CA_BUNDLE ?= /etc/ssl/certs/ca-certificates.crt

$(NFPM):
	GOBIN='$(abspath $(@D))' $(GO) install -ldflags=-s \
		-gcflags='github.com/...=-N -l -dwarf=false' -gcflags='github.com/klauspost/...=' \
		github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)

.PHONY: dist
dist: $(NFPM) ## build archives, .deb, .rpm, container root and the clients' packages in dist/ (needs GNU tar; zip for Windows)
	@GO='$(GO)' PGO='$(PGO)' VERSION='$(VERSION)' STAMP='$(STAMP)' PLATFORMS='$(PLATFORMS)' \
		CA_BUNDLE='$(CA_BUNDLE)' NFPM='$(abspath $(NFPM))' .ci/packaging/dist

.PHONY: dist-clients
dist-clients: ## build only the JavaScript and Python clients' packages in dist/, in seconds and without Go
	@rm -f dist/sluice-relay-client-*.tgz dist/sluice_client-*.whl
	@version=$$(VERSION='$(VERSION)' .ci/packaging/version) && .ci/packaging/clients "$$version" dist
	@ls dist/sluice*client-*

# Pebble, a certificate authority for tests, is built once, outside go.mod.
PEBBLE_VERSION := v2.10.3
PEBBLE := $(or $(SLUICE_PEBBLE),bench/out/pebble-$(PEBBLE_VERSION)/pebble)

bench/out/pebble-%/pebble:
	GOBIN='$(abspath $(@D))' $(GO) install -ldflags=-s github.com/letsencrypt/pebble/v2/cmd/pebble@$*

# With SLUICE_SLOW=1, it also builds the packages of a dozen earlier releases.
.PHONY: test-install
test-install: TIMEOUT = 1h
test-install: $(NFPM) $(PEBBLE) ## install from the archives and packages; SLUICE_SLOW=1 also runs a team's server (needs git; for the server root, systemd-nspawn, apt, sudo)
	PGO='$(PGO)' SLUICE_NFPM='$(abspath $(NFPM))' SLUICE_PEBBLE='$(abspath $(PEBBLE))' \
		$(GO) test -count=1 -v -timeout $(TIMEOUT) -run '$(value RUN)' ./internal/test/install

.PHONY: test-deploy
test-deploy: sluice $(NATS) ## run docs/edge.md against a Kubernetes API server, and compose.yaml (needs root, ip, jq, micromamba)
	$(WITH_NATS) SLUICE_BIN='$(CURDIR)/bin/sluice' \
		.ci/node .ci/kubernetes $(GO) test -count=1 -v -timeout $(TIMEOUT) -run '$(value RUN)' ./internal/test/containers

# The programs are discarded, so optimization is off to save time.
CROSS ?= darwin/arm64 darwin/amd64 windows/amd64 linux/arm64
UNOPTIMIZED_ALL := -gcflags='all=-N -l -dwarf=false'

# The relay's packages that have files of their own for macOS.
CROSS_VET := ./cmd/sluice ./engine/netloop ./internal/lib/platform

.PHONY: cross
cross: ## check that sluice compiles and links for macOS, Windows and Linux on Arm; vet it for macOS
	@for platform in $(CROSS); do \
		echo "== $$platform"; \
		export GOOS=$${platform%/*} GOARCH=$${platform#*/}; \
		$(GO) build $(UNOPTIMIZED_ALL) -ldflags=-s -o /dev/null ./cmd/sluice || exit 1; \
		[ $$GOOS != darwin ] || $(GO) vet $(UNOPTIMIZED_ALL) $(CROSS_VET) || exit 1; \
	done

# The packages that have files for some systems only. Windows has no relay, and so no netloop.
SYSTEM_PACKAGES = $(sort $(dir $(shell grep -rl --include='*.go' --exclude='*_test.go' --exclude-dir=testrig '^//go:build' ./cmd ./engine ./internal)))

.PHONY: cross-quick
cross-quick: ## check that the packages with code for macOS or Windows compile there
	GOOS=darwin GOARCH=arm64 $(GO) build $(UNOPTIMIZED_ALL) $(SYSTEM_PACKAGES)
	GOOS=windows GOARCH=amd64 $(GO) build $(UNOPTIMIZED_ALL) $(filter-out ./engine/netloop/,$(SYSTEM_PACKAGES))

# On Arm itself, run "make test-arm EMULATOR=".
EMULATOR ?= qemu-aarch64
ARM := GOOS=linux GOARCH=arm64

.PHONY: arm
arm: ## build bin/arm64/sluice as "make dist" builds it for Linux on Arm
	$(ARM) $(GO) build -pgo='$(PGO)' -ldflags '-s $(STAMP)' -o bin/arm64/sluice ./cmd/sluice

.PHONY: emulator
emulator:
	@$(if $(EMULATOR),command -v $(firstword $(EMULATOR)) >/dev/null || { echo "$(EMULATOR) is missing: install qemu-user" >&2; exit 1; })

.PHONY: test-arm
test-arm: TIMEOUT = 30m
test-arm: export SLUICE_EMULATOR = $(EMULATOR)
test-arm: emulator arm ## run the tests of codec and engine, and the main job, for Linux on Arm (needs qemu-user, curl)
	$(ARM) $(GO) test -exec '$(EMULATOR)' -timeout $(TIMEOUT) ./codec/... ./engine/...
	SLUICE_ARM='$(CURDIR)/bin/arm64/sluice' $(GO) test -count=1 -v -timeout $(TIMEOUT) ./internal/test/arm

# Debian keeps wine64 and wineserver64 outside PATH.
WINE_DIR ?= /usr/lib/wine

.PHONY: test-wine
test-wine: ## run a short tour of sluice.exe under Wine (needs wine64, binutils-mingw-w64-x86-64)
	GOOS=windows GOARCH=amd64 $(GO) build $(UNOPTIMIZED_ALL) -ldflags=-s -o bin/windows/sluice.exe ./cmd/sluice
	SLUICE_WINE='$(WINE_DIR)' SLUICE_EXE='$(CURDIR)/bin/windows/sluice.exe' $(GO) test -count=1 -v -timeout $(TIMEOUT) ./internal/test/wine

WEBKIT_DRIVER ?= WebKitWebDriver

.PHONY: test-webkit
test-webkit: ## run a short tour of the board and the JavaScript client in WebKit (needs Node, npm, webkit2gtk-driver, xvfb)
	SLUICE_WEBKIT_DRIVER='$(WEBKIT_DRIVER)' SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		$(GO) test -count=1 -v -timeout $(TIMEOUT) -run '^TestWebKit$$' ./internal/aep/e2e/board

# The packages whose tests take longest or wait most. "go test" starts packages in
# the order given, and one of these at the end would leave the cores idle.
LONGEST := internal/aep/e2e/contract internal/aep/e2e/life cmd/sluice internal/sync/device \
	internal/admin/doctor internal/aep/aepcmd internal/sync/synccmd internal/aep/aepserver \
	internal/admin internal/relay internal/aep/aepclient/publish internal/aep/aepclient/demo \
	internal/aep/aepclient/follow internal/sync/syncstore internal/aep/history/historystore \
	internal/firehose/e2e/contract internal/test/edge internal/adapter/adaptercmd engine/netloop
longest-first = $(foreach p,$(LONGEST),$(filter ./$(p),$(1))) $(filter-out $(addprefix ./,$(LONGEST)),$(1))

# except lists the packages that match none of the patterns in $(1). If you set
# PKG, it lists those packages instead.
except = $(if $(filter file,$(origin PKG)),$(call longest-first,$(filter-out $(addprefix ./,$(1)),$(PACKAGES))),$(PKG))
PACKAGES = $(patsubst github.com/sluice-relay/sluice/%,./%,$(shell $(GO) list -find ./...))

# Every test of these skips outside "make test-clients", "test-agents", "test-install",
# "test-deploy", "test-arm", "test-wine", "test-webkit" or "conformance".
NEED_TOOLS := %/e2e/interop %/e2e/agents %/e2e/board %/e2e/otel %/e2e/conformance \
	internal/test/install internal/test/containers internal/test/arm internal/test/wine

# The benchmark suite is not part of the relay, and is slow to compile.
BENCH_SUITE := bench/% cmd/sluicebench

# These kill, flood and stall whole relays. They are slow and seldom fail.
FAULT_SUITES := %faults internal/test/autobahn

# These slow suites check whole programs, whose parts have tests of their own.
MORE_SUITES := %/e2e/approval %/e2e/crowd %/e2e/erasing %/e2e/model %/e2e/openapi internal/test/deploy internal/testrig/released

# "make check" and "make test-own-clients" run these.
RUN_ELSEWHERE := internal/test/arch internal/test/mutations internal/test/clients

NOT_IN_TEST = $(NEED_TOOLS) $(BENCH_SUITE) $(FAULT_SUITES) $(MORE_SUITES) $(RUN_ELSEWHERE)

# In the remaining packages, a test that builds an old release has this word in its name.
OLD_RELEASE := OldRelease
OLD_RELEASE_TESTS = $(sort $(dir $(shell grep -rl --include='*_test.go' '^func Test.*$(OLD_RELEASE)' ./cmd ./engine ./internal)))

# Go runs one package for each core, and in it one parallel test for each core. But
# many tests wait for a heartbeat, a retry or a timeout, so a small machine would be
# idle for half of the run. A larger one keeps Go's defaults.
CORES = $(shell getconf _NPROCESSORS_ONLN)
at-least = $(shell [ $(CORES) -ge $(2) ] || echo $(1)=$(2))
OVERLAP ?= $(call at-least,-p,5) $(call at-least,-parallel,4)

# The sets of outside data that are not beside the checkout. Tests read this list
# from their environment, so that Go's cache keeps no result from other data.
OUTSIDE_MISSING = $(strip $(foreach set,$(shell cat internal/testrig/outside/sets.txt),$(if $(wildcard ../shared/$(set)),,$(set))))
OUTSIDE_REPORT = $(if $(OUTSIDE_MISSING),Outside data is missing; tests that need it skip. Not in ../shared: $(OUTSIDE_MISSING),No outside data is missing.)

TEST = SLUICE_OUTSIDE_MISSING='$(OUTSIDE_MISSING)' $(GO) test $(OVERLAP) -timeout $(TIMEOUT)

.PHONY: test
test: ## run the tests, except the slow ones
	@$(TEST) $(if $(filter file,$(origin PKG)),-skip $(OLD_RELEASE)) $(call except,$(NOT_IN_TEST)); \
		status=$$?; echo '$(OUTSIDE_REPORT)'; exit $$status

.PHONY: test-more
test-more: ## run the tests with old releases, and the slow suites of whole programs (needs a full clone)
	@$(TEST) $(filter $(addprefix ./,$(MORE_SUITES)),$(PACKAGES))
	@$(TEST) -run $(OLD_RELEASE) $(OLD_RELEASE_TESTS)

SUITES ?= $(BENCH_SUITE) $(FAULT_SUITES)

.PHONY: test-faults
test-faults: ## run only the fault and WebSocket suites
	@$(MAKE) --no-print-directory test-suites SUITES='$(FAULT_SUITES)'

.PHONY: test-suites
test-suites: ## run the fault, WebSocket and benchmark suites
	@$(GO) test -timeout $(TIMEOUT) $(filter $(addprefix ./,$(SUITES)),$(PACKAGES))

# The contract's long waits on the real clock, without the full sizes of its other tests.
TEST_LONG_WAITS = SLUICE_SLOW=1 $(GO) test -run '^Test(HelloTimeout|RelayPing|SlowHeadIsCut)$$' ./internal/aep/e2e/contract

# The tag is in GOFLAGS so that it reaches the programs that tests build.
PORTABLE_TESTS := engine/netloop engine/looptls engine/loopproxy internal/relay internal/test/edge %/e2e/contract internal/test/autobahn

.PHONY: test-portable
test-portable: ## run the contract tests with the socket driver of macOS; vet all tests for macOS
	GOFLAGS='$(GOFLAGS) -tags=portable' $(GO) test -timeout $(TIMEOUT) $(filter $(addprefix ./,$(PORTABLE_TESTS)),$(PACKAGES))
	GOFLAGS='$(GOFLAGS) -tags=portable' $(TEST_LONG_WAITS)
	@GOOS=darwin GOARCH=arm64 $(GO) vet $(UNOPTIMIZED_ALL) $(filter-out $(addprefix ./,$(BENCH_SUITE)),$(PACKAGES))

# The harnesses of these packages obey SLUICE_TEST_TLS; see internal/testrig/overtls.
TLS_TESTS := %/e2e/contract %/e2e/faults internal/sync/e2e/model internal/sync/syncserver \
	internal/firehose/firehoseserver internal/test/autobahn

.PHONY: test-tls
test-tls: $(NATS) ## run the contract tests, the WebSocket cases and the live checker over TLS (needs Node)
	$(WITH_NATS) SLUICE_TEST_TLS=1 $(GO) test -timeout $(TIMEOUT) $(filter $(addprefix ./,$(TLS_TESTS)),$(PACKAGES))
	SLUICE_TEST_TLS=1 $(TEST_LONG_WAITS)
	SLUICE_TEST_TLS=1 $(MAKE) conformance

# Outside internal/aep/history/cluster, a test that needs NATS has "Cluster" in its name.
packages-with = $(sort $(dir $(shell grep -rl --include='*_test.go' $(1) ./bench ./cmd ./internal)))
CLUSTER_TESTS = $(filter-out ./internal/aep/history/cluster/,\
	$(filter $(call packages-with,'/internal/testrig/natstest"'),$(call packages-with,'^func Test.*Cluster')))

.PHONY: test-cluster
test-cluster: $(NATS) ## run the tests that need NATS servers (builds nats-server once)
	$(WITH_NATS) $(GO) test -count=1 -timeout $(TIMEOUT) ./internal/aep/history/cluster
	$(WITH_NATS) $(GO) test -count=1 -timeout $(TIMEOUT) -run Cluster $(CLUSTER_TESTS)

# A life that fails prints the RUN and LIVES that repeat it.
LIVES ?= -life.seeds 200

.PHONY: test-lives
test-lives: TIMEOUT = 3h
test-lives: $(NATS) ## take relays through 200 random lives on a file, and 200 in a cluster (needs a full clone; root for full disks)
	$(WITH_NATS) SLUICE_SLOW=1 $(GO) test -count=1 -parallel 4 -timeout $(TIMEOUT) -run '$(value RUN)' ./internal/aep/e2e/life $(LIVES)

.PHONY: test-acme
test-acme: $(PEBBLE) ## run the tests that need a certificate authority (builds Pebble once)
	SLUICE_PEBBLE='$(abspath $(PEBBLE))' $(GO) test -count=1 -timeout $(TIMEOUT) -run ACME ./internal/test/edge

# gitleaks, a scanner for secrets, is built once, outside go.mod and without
# optimization. The test reads its rules from the file beside it.
GITLEAKS_VERSION := v8.30.1
GITLEAKS_MODULE := github.com/zricethezav/gitleaks/v8
GITLEAKS := $(or $(SLUICE_GITLEAKS),bench/out/gitleaks-$(GITLEAKS_VERSION)/gitleaks)

bench/out/gitleaks-%/gitleaks:
	GOBIN='$(abspath $(@D))' $(GO) install -ldflags=-s -gcflags='github.com/...=-N -l -dwarf=false' $(GITLEAKS_MODULE)@$*
	cp -f "$$($(GO) env GOMODCACHE)/$(GITLEAKS_MODULE)@$*/config/gitleaks.toml" '$(@D)'

.PHONY: test-secrets
test-secrets: $(GITLEAKS) ## compare the adapter's redaction with gitleaks (builds it once)
	SLUICE_GITLEAKS='$(abspath $(GITLEAKS))' $(GO) test -count=1 -timeout $(TIMEOUT) -run Gitleaks ./internal/adapter/redact

# SQLite's memory is outside Go's heap, where the detector does not look. Leaving
# its translated C alone makes the stores' tests four times as fast.
RACE := -race $(foreach p,sqlite/lib libc/...,-gcflags='modernc.org/$(p)=-race=false')

.PHONY: race
race: ## run the tests with the race detector (needs a C compiler)
	CGO_ENABLED=1 $(GO) test $(RACE) -timeout $(TIMEOUT) $(PKG)

# "make race-short" covers every package but these. "make race" covers all.
NO_RACE := $(NEED_TOOLS) $(BENCH_SUITE)
# They only compute, on their caller's goroutine.
NO_RACE += codec/% internal/aep/aepclient/demo/fleet internal/aep/aepclient/timeline internal/aep/usage/breakdown internal/test/arch
NO_RACE += internal/adapter/hooks internal/adapter/redact internal/client/render
# They are slow with the detector, and other packages cover the same goroutines.
NO_RACE += $(FAULT_SUITES) cmd/sluice internal/sync/e2e/model internal/test/deploy
NO_RACE += internal/adapter/adaptercmd internal/aep/aepcmd internal/aep/e2e/contract internal/aep/e2e/crowd
NO_RACE += internal/adapter/e2e/approval internal/aep/e2e/erasing internal/aep/e2e/life internal/aep/aepclient/demo
NO_RACE += internal/test/clients engine/client/js internal/aepws/e2e/contract internal/firehose/e2e/contract
# They are slow with the detector, and seldom change.
NO_RACE += internal/sync/device% internal/sync/synccmd internal/sync/syncstore
NO_RACE += internal/aepws/aepwsclient internal/aepws/aepwscmd internal/aepws/aepwsstore
NO_RACE += internal/firehose/firehoseclient internal/firehose/firehosecmd internal/firehose/firehosestore
NO_RACE += internal/adapter/install internal/admin/doctor

.PHONY: race-short
race-short: $(NATS) ## run most packages' short tests with the race detector (builds nats-server once)
	@$(WITH_NATS) CGO_ENABLED=1 $(GO) test $(RACE) -short -timeout $(TIMEOUT) $(call except,$(NO_RACE))

.PHONY: stress
stress: ## repeat the Go tests that were added or changed since revision BASE, COUNT times and under load (needs git)
	@GO='$(GO)' .ci/stress '$(BASE)' '$(COUNT)' '$(TIMEOUT)'

include .ci/steps.mk

.PHONY: test-recipes
test-recipes: TIMEOUT = 20m
test-recipes: ## run the recipes of docs/frameworks.md with the real frameworks (needs Node, npm, jq, and Python or micromamba)
	SLUICE_SLOW=1 SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' .ci/node .ci/python $(GO) test -count=1 -v -timeout $(TIMEOUT) -run '^TestRecipes' ./cmd/sluice

.PHONY: test-mutations
test-mutations: TIMEOUT = 30m
test-mutations: ## drop each check of access, approval and totals in turn; a test must fail (needs Node and Python, or micromamba)
	.ci/node .ci/python $(GO) test -count=1 -v -timeout $(TIMEOUT) -run '^TestEachDroppedCheckIsNoticed$$' ./internal/test/mutations -mutations.run

.PHONY: check
check: fmt-check vet lint tidy-check arch mutations-check ## format, vet, lint, import rules, go.mod, documents, tables of mutations

# These tests compare a generated file with its source, and rewrite it with -update.
GENERATORS := TestMetricsGolden|TestMetricsPageIsCurrent|TestAlertRulesAreCurrent|TestDashboardIsCurrent|TestSettingsPageIsCurrent|TestCLIDocument|TestIndexOfContracts

.PHONY: generate
generate: ## rewrite every generated file: reference pages, alerts, dashboard and client.mjs (that one needs Node, npm)
	$(GO) test ./internal/admin ./internal/relay/config ./cmd/sluice ./internal/test/arch -run '^($(GENERATORS))$$' -update
	$(MAKE) --no-print-directory client-js

.PHONY: client-js
client-js: ## generate engine/client/js/client.mjs from its sources (needs Node, npm)
	.ci/client-js

.PHONY: check-js
check-js: ## lint the JavaScript and check its types (needs Node, npm)
	.ci/check-js

PYTHON_CODE := engine/client/python internal/test/clients/drivers/driver.py docs/examples .ci/packaging/wheel

.PHONY: check-py
check-py: ## lint the Python client and examples and check their types (needs Python or micromamba)
	.ci/python ruff check --no-cache --target-version py310 $(PYTHON_CODE)
	.ci/python ruff format --no-cache --check --target-version py310 $(PYTHON_CODE)
	.ci/python mypy --strict --python-version 3.10 --cache-dir /dev/null $(PYTHON_CODE)

.PHONY: fmt
fmt: ## format all Go files
	$(GO) tool gofumpt -l -w .

.PHONY: fmt-check
fmt-check: ## fail if a Go file is not formatted
	@out=$$($(GO) tool gofumpt -l .) || exit 1; \
	if [ -n "$$out" ]; then echo "not formatted, run make fmt:"; echo "$$out"; exit 1; fi

.PHONY: vet
vet: ## go vet
	$(GO) vet $(PKG)

.PHONY: lint
lint: ## staticcheck
	$(GO) tool staticcheck $(PKG)

# govulncheck stays outside go.mod. It checks the standard library of the Go that runs it.
GOVULNCHECK_VERSION := v1.11.0

.PHONY: vulncheck
vulncheck: ## fail if the code calls a function with a known vulnerability (needs vuln.go.dev, or a copy in VULNDB)
	$(GO) run golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK_VERSION) $(VULNDB:%=-db '%') $(PKG)

.PHONY: tidy-check
tidy-check: ## fail if go.mod or go.sum is not what the code needs
	$(GO) mod tidy -diff
	$(GO) mod verify

.PHONY: arch
arch: ## import rules, doc.go files, paths named in documents, a test for each protocol rule
	$(GO) test ./internal/test/arch

.PHONY: mutations-check
mutations-check: ## fail if a table of "make test-mutations" does not match the code
	$(GO) test -run '^TestMutationsMatchTheCode$$' ./internal/test/mutations

.PHONY: rules
rules: ## list where code and tests cite each protocol rule; fail if one has no test
	@$(GO) test -v -run '^TestEveryRuleHasATest$$' ./internal/test/arch

# Listing a package's targets links its tests, so the others are left out.
FUZZED = $(sort $(dir $(shell grep -ls '^func Fuzz' $(addsuffix /*_test.go,$(PACKAGES)))))

# "go test -list" prints the names of a package's targets before its "ok". The
# toolchain now and then reports the end of FUZZTIME itself as a failure
# ("context deadline exceeded", no input named), more often on a busy machine:
# such a target is run again, up to four times.
# Minimizing each new input could take all of a short FUZZTIME.
.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME
	@list=$$($(GO) test -list '^Fuzz' $(if $(filter file,$(origin PKG)),$(FUZZED),$(PKG))) || { echo "$$list"; exit 1; }; \
	out=$$(mktemp) && trap 'rm -f "$$out"' EXIT; \
	run() { \
		echo "== $$1 $$2"; \
		$(GO) test -run '^$$' -fuzz "^$$2\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x "$$1" </dev/null >"$$out" 2>&1; \
		code=$$?; cat "$$out"; return $$code; \
	}; \
	echo "$$list" | awk '/^Fuzz/ { name[n++] = $$1 } /^ok/ { for (i = 0; i < n; i++) print $$2, name[i]; n = 0 }' | \
	while read -r pkg name; do \
		for try in 1 2 3 4 5; do \
			run "$$pkg" "$$name" && continue 2; \
			grep -q 'context deadline exceeded' "$$out" && ! grep -q 'Failing input' "$$out" || break; \
		done; \
		exit 1; \
	done

include bench/bench.mk

# The test has no time limit of its own: it ends by itself, some minutes after
# SLUICE_SOAK at most.
.PHONY: soak
soak: ## churn, stalls, faults and restarts for SLUICE_SOAK, every view checked
	SLUICE_SOAK='$(SLUICE_SOAK)' $(GO) test -count=1 -v -timeout 0 -run '^TestSoak$$' ./internal/test/faults

.PHONY: kills
kills: $(NATS) ## kill relays, devices and NATS SLUICE_KILLS times, on every surface
	$(WITH_NATS) SLUICE_KILLS='$(SLUICE_KILLS)' $(GO) test -count=1 -v -timeout 60m -run 'Kill|Chain|PowerCuts' \
		./internal/aep/e2e/historyfaults ./internal/firehose/e2e/faults ./internal/aepws/e2e/faults ./internal/sync/e2e/devicefaults

.PHONY: conformance
conformance: sluice $(NATS) ## run the public live checker against bin/sluice (needs Node)
	@if checker=$$(.ci/live-checker); then \
		$(WITH_NATS) SLUICE_BIN='$(CURDIR)/bin/sluice' AEP_LIVE_JS="$$checker" $(GO) test -count=1 -v -parallel 3 -timeout $(TIMEOUT) ./internal/aep/e2e/conformance; \
	elif [ $$? -eq 3 ]; then echo "conformance: skipped, for the reason above"; \
	else exit 1; fi

# RUN=/node chooses a client.
.PHONY: test-own-clients
test-own-clients: bun ## run one suite against the clients for Go, JavaScript and Python (needs npm; Node and Python, or micromamba)
	PATH='$(abspath $(PEERS))/node_modules/.bin':"$$PATH" SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		.ci/node .ci/python $(GO) test -count=1 -timeout $(TIMEOUT) $(CLIENT_FLAGS) -run '$(value RUN)' ./internal/test/clients/...

# The tests install the clients once, at pinned versions, and say why if they are
# skipped: that is why -v is there.
.PHONY: test-clients
test-clients: test-own-clients $(NATS) ## run our clients, public ones and a browser against the relay (needs Node, npm, Python, Chromium, Firefox, proxies)
	SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		$(GO) test -count=1 -v -timeout $(TIMEOUT) ./internal/testrig/nodetest ./internal/firehose/e2e/interop ./internal/aepws/e2e/interop ./internal/auth/e2e/interop
	$(WITH_NATS) SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		.ci/python $(GO) test -count=1 -v -timeout $(TIMEOUT) -parallel 6 -run '^TestBrowser' ./internal/test/deploy
	$(WITH_NATS) SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		$(GO) test -count=1 -v -timeout $(TIMEOUT) ./internal/aep/e2e/board ./internal/aep/e2e/otel
	SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		.ci/node $(GO) test -count=1 -v -timeout $(TIMEOUT) ./internal/aep/e2e/chat ./internal/aep/e2e/agui
	SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		.ci/python $(GO) test -count=1 -v -timeout $(TIMEOUT) -run '^TestManualClients' ./cmd/sluice

# AGENTS chooses the tools, and RUN the tests. AGENTS_PREFIX names an npm prefix
# that already has the versions that .ci/agents pins.
AGENTS ?= claude-code codex gemini-cli qwen-code opencode copilot
AGENTS_PREFIX ?=
RUN ?= .

.PHONY: test-agents
test-agents: TIMEOUT = 20m
test-agents: sluice $(NATS) ## run real coding agents offline against the adapter (needs Linux namespaces, tmux, ip, Chromium, Node or micromamba)
	$(WITH_NATS) AGENTS='$(AGENTS)' AGENTS_PREFIX='$(AGENTS_PREFIX)' SLUICE_BIN='$(CURDIR)/bin/sluice' SLUICE_CLIENTS='$(CURDIR)/bench/out/clients' \
		.ci/agents $(GO) test -count=1 -v -timeout $(TIMEOUT) -run '$(value RUN)' ./internal/adapter/e2e/agents

# Litestream is built once, outside go.mod. The test uses none of its cloud SDKs,
# so most packages are compiled without optimization to save time.
LITESTREAM_VERSION := v0.5.22
LITESTREAM_DIR ?= bench/out/litestream-$(LITESTREAM_VERSION)
UNOPTIMIZED := github.com google.golang.org cloud.google.com go.opentelemetry.io

$(LITESTREAM_DIR)/litestream:
	GOBIN='$(abspath $(@D))' $(GO) install -tags disable_grpc_modules -ldflags='-s -w' \
		$(UNOPTIMIZED:%=-gcflags='%/...=-N -l -dwarf=false') -gcflags='github.com/pierrec/...=' \
		github.com/benbjohnson/litestream/cmd/litestream@$(LITESTREAM_VERSION)

.PHONY: test-backup
test-backup: $(LITESTREAM_DIR)/litestream ## run the recipes of docs/other-protocols/sync-backup.md (builds Litestream once)
	SLUICE_LITESTREAM='$(abspath $(LITESTREAM_DIR))' $(GO) test -count=1 -timeout $(TIMEOUT) -run '^TestBackupWith' ./internal/sync/synccmd

.PHONY: cover
cover: ## test coverage per function, into coverage.out
	$(GO) test -timeout $(TIMEOUT) -coverprofile coverage.out $(PKG)
	$(GO) tool cover -func coverage.out | tail -n 1

.PHONY: clean
clean: ## remove what the targets made
	rm -rf bin dist bench/out profiles/out coverage.out
