# The steps of CI, and of "make test-slow". The Makefile includes this file.
# .ci/run calls the step NAME as the target ci-NAME. What such a step leaves out of
# its target, a slow step runs; internal/test/arch checks that no suite is forgotten.

CI_STEPS := test check check-js check-py test-more test-faults race-short test-cluster conformance test-clients test-agents cross
SLOW_STEPS := slow-test slow-race slow-suites slow-lives slow-platforms slow-fuzz slow-clients slow-agents slow-bench slow-install

.PHONY: list-ci list-slow $(addprefix ci-,$(CI_STEPS) $(SLOW_STEPS))
list-ci:
	@printf '%s\n' $(CI_STEPS)

list-slow:
	@printf '%s\n' $(SLOW_STEPS)

# Many tests wait more than they work: a third package keeps both cores busy. With
# an empty build cache, the compiler fills the gaps that "make test" fills with more.
CI_OVERLAP := -p=3 -parallel=4

ci-test:
	$(MAKE) test OVERLAP='$(CI_OVERLAP)'

ci-check ci-check-js ci-check-py ci-conformance: ci-%: %

ci-test-more:
	$(MAKE) test-more OVERLAP='$(CI_OVERLAP)' MORE_SUITES='$(filter-out %/e2e/crowd %/e2e/model,$(MORE_SUITES))'

ci-test-faults: GOFLAGS += -p=3
ci-test-faults:
	$(MAKE) test-suites SUITES='internal/aep/e2e/%faults internal/test/autobahn'

CI_RACE := engine/% internal/auth internal/auth/signed internal/aep/e2e/access
CI_RACE += $(addprefix internal/aep/,aepserver control derived entry history history/% hub keeper listing store)
CI_RACE += internal/adapter $(addprefix internal/adapter/,ask codexlink outbox)

ci-race-short: GOFLAGS += -p=3
ci-race-short:
	$(MAKE) race-short PKG='$(filter $(addprefix ./,$(CI_RACE)),$(call except,$(NO_RACE)))'

ci-test-cluster: GOFLAGS += -p=3
ci-test-cluster:
	$(MAKE) test-cluster

# One or two scenarios for each part of the board.
CI_BOARD := signingIn fleetsAreApart textStaysText answersAreBound outcomesOfAnswers questionsStayUnderTheFinger
CI_BOARD += relayIsKilled runsEndInTheInbox sessionIsSteered aStreamedReplyIsOneEntry aHiddenTabOnlyCounts aBusyFleetIsDrawnSparingly
CI_BOARD += smallScrollsAddUp aPlainPageIsOnlyAStandIn pagesAreReadOnceNATSIsBack aKeptQuestionStandsForItsSession
alternatives = ^($(subst $() ,|,$(strip $(1))))$$

ci-test-clients: export SLUICE_CLIENTS = $(CURDIR)/bench/out/clients
ci-test-clients: $(NATS)
	$(MAKE) test-own-clients CLIENT_FLAGS='-parallel=4 -skip=/^bun' TIMEOUT=20m
	$(GO) test -count=1 -v -timeout $(TIMEOUT) ./internal/auth/e2e/interop
	$(WITH_NATS) $(GO) test -count=1 -v -timeout $(TIMEOUT) -run '^TestBoard$$/$(call alternatives,$(CI_BOARD))' ./internal/aep/e2e/board
	.ci/node $(GO) test -count=1 -v -timeout $(TIMEOUT) -skip '^TestChatInNext$$' ./internal/aep/e2e/chat
	.ci/node $(GO) test -count=1 -v -timeout $(TIMEOUT) ./internal/aep/e2e/agui
	.ci/python $(GO) test -count=1 -v -timeout $(TIMEOUT) -run '^TestManualClients' ./cmd/sluice

ci-test-agents:
	$(MAKE) test-agents AGENTS=claude-code

ci-cross: cross-quick

.PHONY: test-slow
test-slow: ## run what CI has no time for; do this before a release (several hours on two cores)
	$(MAKE) -j1 $(addprefix ci-,$(SLOW_STEPS))

ci-slow-test:
	SLUICE_SLOW=1 $(MAKE) test PKG='$(PKG)' TIMEOUT=20m OVERLAP=

# Only race-short has NATS.
ci-slow-race:
	$(MAKE) race-short
	SLUICE_SLOW=1 $(MAKE) race TIMEOUT=20m

ci-slow-suites:
	$(MAKE) test-more
	$(MAKE) test-suites
	SLUICE_SLOW=1 $(MAKE) test-cluster TIMEOUT=20m
	$(MAKE) test-acme
	$(MAKE) test-secrets
	$(MAKE) test-tls
	$(MAKE) test-backup

ci-slow-lives:
	$(MAKE) test-lives

ci-slow-platforms:
	$(MAKE) cross
	$(MAKE) test-portable
	$(MAKE) test-arm
	$(MAKE) test-wine
	$(MAKE) test-webkit

ci-slow-fuzz:
	$(MAKE) fuzz

ci-slow-clients:
	SLUICE_SLOW=1 $(MAKE) test-clients TIMEOUT=30m
	$(MAKE) test-recipes
	$(MAKE) test-mutations

ci-slow-agents:
	$(MAKE) test-agents AGENTS='claude-code codex copilot'

ci-slow-bench:
	$(MAKE) microbench BENCHTIME=1x
	$(MAKE) test-rivals
	$(MAKE) bench-quick

ci-slow-install:
	SLUICE_SLOW=1 $(MAKE) test-install
	SLUICE_SLOW=1 $(MAKE) test-deploy
	$(MAKE) dist
