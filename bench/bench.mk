# The benchmarks' targets. The Makefile includes this file, so run them from there.

# "make bench CONSUMERS=100000" sizes the fan-out. With ONLY, it runs scenarios of
# "make bench-suite" instead: "make bench ONLY=fanout-ws-10k-* ROUNDS=5".
CONSUMERS ?=
ONLY   ?=
ROUNDS ?= 0
BENCH_OUT ?= bench/out
REVISION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)

.PHONY: bench
bench: ## measure the relay alone (under a minute), then beside its peers, and print the README's table (half an hour)
	$(MAKE) -j1 -k $(if $(ONLY),bench-suite,bench-alone bench-latency bench-fleet bench-short-return bench-table ROUNDS=$(patsubst 0,1,$(ROUNDS)))

# Every benchmark takes these. BENCH_FLAGS='--slow-sync 2ms' or '--link far' adds a distance.
BENCH_FLAGS ?=
COMMON = --peers '$(PEERS)' --out '$(BENCH_OUT)' $(BENCH_FLAGS)

# It ignores ROUNDS to stay short. Its folder keeps it from replacing the report of bench-suite.
.PHONY: bench-alone
bench-alone: build ## measure the relay's latency and deliveries a second at 1,000 and 10,000 consumers (under a minute)
	bin/sluicebench run --out '$(BENCH_OUT)/alone' $(BENCH_FLAGS) --revision '$(REVISION)' \
		--rounds 1 --targets sluice --rivals= --only 'fanout-ws-1k-*' --only 'fanout-ws-10k-*'

# TABLE_FLAGS='--only streams' chooses loads and servers; see "sluicebench table --help".
TABLE_FLAGS ?=

.PHONY: bench-table
bench-table: build peers ## measure the README's table (a quarter of an hour for each round)
	bin/sluicebench table $(COMMON) --rounds $(ROUNDS) $(CONSUMERS:%=--consumers %) $(TABLE_FLAGS)

.PHONY: bench-latency
bench-latency: build peers rivals ## measure one event's latency to 1,000 and up to 100,000 consumers (7 minutes)
	bin/sluicebench latency $(COMMON) --rounds $(ROUNDS)

.PHONY: bench-distance
bench-distance: build peers ## measure slow disks, a distant NATS and far links (7 minutes; needs strace, and root for the links)
	bin/sluicebench distance $(COMMON) --rounds $(ROUNDS)

.PHONY: bench-age
bench-age: build nats-peer ## measure a full history beside an empty one, full buffers, a cold file and an idle relay (6 minutes, 3 GB)
	bin/sluicebench age $(COMMON) --rounds $(ROUNDS)

.PHONY: bench-short-return
bench-short-return: build peers
	$(RETURN) --rounds 1 --consumers 4000 --away 5s --spread 2s --limit 20s --cases away,restart --only sluice --only nats --only centrifugo

FLEET = bin/sluicebench fleet $(COMMON) --rounds $(ROUNDS) $(CONSUMERS:%=--consumers %)

.PHONY: bench-fleet
bench-fleet: build peers
	$(FLEET)

.PHONY: bench-streams
bench-streams: build peers ## measure only the streams, also without a delay (9 minutes)
	$(FLEET) --only streams

.PHONY: bench-variants
bench-variants: build peers ## both loads of "make bench", and the relay without a delay and over SSE
	$(FLEET) --only usual,variants

.PHONY: bench-fleet-all
bench-fleet-all: build peers ## "make bench-variants", and the forms in memory and Bun with compression
	$(FLEET) --only '*'

RETURN = bin/sluicebench return $(COMMON)

# RETURN_FLAGS='--only sluice --teams' chooses servers and loads; see "sluicebench return --help".
RETURN_FLAGS ?=

.PHONY: bench-return
bench-return: build peers ## measure 10,000 subscribers that come back at once, a pause in a flood, and returns over large events and slow links, beside NATS and Centrifugo (10 to 25 minutes)
	$(RETURN) --rounds $(ROUNDS) $(RETURN_FLAGS)

# One at a time, since each needs the whole machine. A failure stops no other.
.PHONY: bench-all
bench-all: ## run every benchmark but bench-guest (more than an hour)
	$(MAKE) -j1 -k bench-table bench-latency bench-distance bench-age bench-fleet-all bench-return bench-suite \
		bench-tls bench-node bench-chat bench-serial bench-approvals bench-aepws bench-firehose

.PHONY: bench-suite
bench-suite: build rivals ## measure the AEP scenarios beside the floors
	bin/sluicebench run $(COMMON) --revision '$(REVISION)' --rounds $(ROUNDS) $(ONLY:%=--only '%')

.PHONY: bench-serial
bench-serial: build ## measure the CPU of an event in steps that only one core can do (3 minutes)
	bin/sluicebench serial $(COMMON) --rounds $(ROUNDS)

# CHAT_FLAGS='--base-tree DIR' compares the AI SDK's chat with that of another checkout.
CHAT_FLAGS ?=
CHAT_PACKAGES := bench/out/chat-packages

.PHONY: bench-chat chat-packages
bench-chat: build chat-packages ## measure 1,000 streamed replies, and a reply's CPU with the AI SDK and AG-UI (4 minutes; needs npm)
	.ci/node bin/sluicebench chat $(COMMON) --rounds $(ROUNDS) --packages $(CHAT_PACKAGES) $(CHAT_FLAGS)

chat-packages:
	.ci/node npm install --prefix $(CHAT_PACKAGES) --no-save --ignore-scripts --no-audit --no-fund --loglevel=error \
		$$(.ci/npm-examples | grep -E '^(ai|@ag-ui/client|rxjs|zod)@')

# Puts Node and Python on a command's PATH, as far as they can be installed.
WITH_RUNTIMES = $$(for script in .ci/node .ci/python; do $$script true >&2 && echo $$script; done)

# APPROVALS_FLAGS='-bench Wake/file' chooses benchmarks, and -kept.records the size of the last.
APPROVALS_FLAGS ?=

.PHONY: bench-approvals
bench-approvals: build $(NATS) ## measure kept questions with a file, with NATS and through each client (writes a million records to each)
	$(WITH_NATS) SLUICE_BIN='$(CURDIR)/bin/sluice' $(WITH_RUNTIMES) \
		$(GO) test -run '^$$' -bench . -benchtime 2s -timeout 30m ./internal/aep/e2e/keptfaults $(APPROVALS_FLAGS)

CENTRIFUGO_VERSION := v6.9.1
BUN_VERSION        := 1.5.0
PEERS ?= bin/peers

.PHONY: peers
peers: bun nats-peer ## install NATS, Centrifugo and Bun in bin/peers (Bun needs npm)
	$(GO) version -m '$(PEERS)/centrifugo' 2>/dev/null | grep -q 'centrifugo/v6[[:space:]]$(CENTRIFUGO_VERSION)[[:space:]]' || \
		GOBIN='$(abspath $(PEERS))' $(GO) install github.com/centrifugal/centrifugo/v6@$(CENTRIFUGO_VERSION) || echo 'could not install Centrifugo'

.PHONY: peer-settings
peer-settings:
	mkdir -p '$(PEERS)' && cp bench/rivals/peers/* '$(PEERS)'

.PHONY: nats-peer
nats-peer: peer-settings
	$(MAKE) '$(NATS)' && cp -f '$(NATS)' '$(PEERS)/nats-server' || echo 'could not install NATS'

.PHONY: bun
bun: peer-settings
	npm install --prefix '$(PEERS)' --no-save --no-audit --no-fund bun@$(BUN_VERSION) || echo 'could not install Bun'

.PHONY: bench-tls
bench-tls: build bun ## compare TLS in the relay with nginx in front and with Bun (4 minutes)
	bin/sluicebench tls $(COMMON) --rounds $(ROUNDS)

.PHONY: bench-firehose
bench-firehose: build rivals ## measure the repository event stream (5 minutes)
	bin/sluicebench firehose $(COMMON)

.PHONY: bench-aepws
bench-aepws: build ## measure the aep-0.1 binding (8 minutes)
	bin/sluicebench aepws $(COMMON)

.PHONY: bench-node
bench-node: build ## simulate a node with up to a million consumers (2 minutes, 3 GB)
	bin/sluicebench node $(COMMON)

# GUEST_FLAGS='--tls 0 --plain 100000,1000000' chooses the sizes; see "sluicebench guest --help".
GUEST_FLAGS ?=

.PHONY: bench-guest
bench-guest: build ## measure up to 500,000 real sockets in an emulated guest (about 40 minutes, 10 GB; needs QEMU)
	bin/sluicebench guest $(COMMON) $(GUEST_FLAGS)

.PHONY: bench-quick
bench-quick: build rivals chat-packages ## check that the benchmark suite runs; ignore its figures
	bin/sluicebench run --quick --out '$(BENCH_OUT)/quick' --revision '$(REVISION)'
	bin/sluicebench table --quick --peers '$(PEERS)' --out '$(BENCH_OUT)/quick'
	bin/sluicebench latency --quick --peers '$(PEERS)' --out '$(BENCH_OUT)/quick'
	bin/sluicebench distance --quick --peers '$(PEERS)' --out '$(BENCH_OUT)/quick'
	bin/sluicebench age --quick --peers '$(PEERS)' --out '$(BENCH_OUT)/quick'
	bin/sluicebench fleet --quick --only '*' --peers '$(PEERS)' --out '$(BENCH_OUT)/quick'
	bin/sluicebench return --quick --peers '$(PEERS)' --out '$(BENCH_OUT)/quick'
	bin/sluicebench node --consumers 200 --out '$(BENCH_OUT)/quick'
	bin/sluicebench serial --quick --out '$(BENCH_OUT)/quick'
	.ci/node bin/sluicebench chat --quick --packages $(CHAT_PACKAGES) --out '$(BENCH_OUT)/quick'
	bin/sluicebench firehose --quick --out '$(BENCH_OUT)/quick'
	bin/sluicebench aepws --quick --out '$(BENCH_OUT)/quick'
	bin/sluicebench tls --quick --peers '$(PEERS)' --out '$(BENCH_OUT)/quick'

.PHONY: test-rivals
test-rivals: ## vet and test the floors
	cd bench/rivals && $(GO) vet ./... && $(GO) test -timeout $(TIMEOUT) ./...

.PHONY: microbench
microbench: ## run the functions' own benchmarks matching BENCH
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem -benchtime $(BENCHTIME) -timeout $(TIMEOUT) $(PKG)

.PHONY: rivals
rivals: ## build bin/benchrivals, the floors that the benchmarks compare with
	cd bench/rivals && $(GO) build -o ../../bin/benchrivals .

# Both revisions are measured by the same command on the same machine.
.PHONY: benchcmp
benchcmp: ## compare benchmarks with those of revision BASE (needs git)
	@test -n "$(BASE)" || { echo "usage: make benchcmp BASE=<revision> [PKG=./engine/fanout] [BENCH=.] [COUNT=10]"; exit 2; }
	@mkdir -p bench/out
	@tree=$$(mktemp -d) && trap 'git worktree remove --force "$$tree" >/dev/null 2>&1; rm -rf "$$tree"' EXIT && \
	git worktree add --force --detach "$$tree" "$(BASE)" >/dev/null && \
	echo "== $(BASE)" && \
	(cd "$$tree" && $(GO) test -run '^$$' -bench '$(BENCH)' -benchmem -benchtime $(BENCHTIME) -count $(COUNT) -timeout 60m $(PKG)) >bench/out/old.txt && \
	echo "== work tree" && \
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchmem -benchtime $(BENCHTIME) -count $(COUNT) -timeout 60m $(PKG) >bench/out/new.txt && \
	$(GO) tool benchstat bench/out/old.txt bench/out/new.txt

# A profile records the program's path, so the relay runs from a neutral directory.
# Only a run of all the usual loads stands for the relay's work, and becomes the input of PGO.
.PHONY: profile
profile: build ## record CPU, heap, lock and wait profiles in a new folder; a full run refreshes default.pgo
	@mkdir -p /tmp/sluice-profile && cp bin/sluice /tmp/sluice-profile/
	bin/sluicebench profile --relay /tmp/sluice-profile/sluice --out profiles/out $(ONLY:%=--only '%') $(BENCH_FLAGS)
	@rm -r /tmp/sluice-profile
	$(if $(ONLY)$(BENCH_FLAGS),,$(GO) tool pprof -proto -output cmd/sluice/default.pgo profiles/out/latest/*.cpu.pprof)
	$(GO) tool pprof -top -nodecount 25 profiles/out/latest/*.cpu.pprof

# OLD and NEW are the paths of two runs' folders. With HTTP= there is only the table.
OLD  ?=
NEW  ?=
HTTP ?= localhost:0

.PHONY: profile-diff
profile-diff: ## show what changed between the last two runs of "make profile", as a table and in the browser
	$(GO) build -o bin/sluicebench ./cmd/sluicebench
	bin/sluicebench profile-diff --http '$(HTTP)' $(ONLY:%=--only '%') $(OLD) $(NEW)
