# make help lists what there is.
.DEFAULT_GOAL := help
# It fails if no test ran.
GO_TEST := '$(CURDIR)/.ci/require-tests' go test

.PHONY: help build released run demo docs test long releases stores short race fuzz mutants faults torture check lint bench bench-cloud peers peers-handlers rivals scale year sizing deploy cluster host release site ci everything clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build bin/fairlead
	go build -trimpath -o bin/fairlead ./cmd/fairlead

released: ## build fairlead and nats-server with the patches of a release, into bin/released
	deploy/release/build -o bin/released/fairlead ./cmd/fairlead
	deploy/release/build -o bin/released/nats-server github.com/nats-io/nats-server/v2

run: ## start an agent with an embedded server
	go run ./cmd/agent run --dev

demo: ## show order and shares
	go run ./cmd/agent demo

docs: ## generate the pages that are made of the code
	go generate ./config ./cmd/internal/command

test: ## the quick tests, the real binary included
	$(GO_TEST) ./...

long: ## the quick tests and the long ones, as in CI
	LONG_TESTS=1 $(GO_TEST) -tags long -timeout 30m ./...

releases: ## upgrade from the real program of every release; CI builds the last two, and opens recorded stores of all
	ALL_TESTS=1 LONG_TESTS=1 $(GO_TEST) -tags long -count=1 -timeout 45m ./integration/upgrade

stores: ## record the stores that integration/upgrade/testdata/stores lacks
	ALL_TESTS=1 LONG_TESTS=1 $(GO_TEST) -tags long -count=1 -timeout 45m -run '^TestRecordedStores' ./integration/upgrade -record

short: ## the quick tests outside integration/
	$(GO_TEST) -short $$(go list ./... | grep -v /integration)

race: ## the race detector
	$(GO_TEST) -race -short $$(go list ./... | grep -E '/fairlead/(agent|client|internal)(/|$$)')

fuzz: ## every fuzz target for 30 seconds
	./.ci/fuzz 30s

mutants: ## changes to the pure packages that their tests miss: PACKAGES=folders MEMORY_MIB=n
	./.ci/mutants $(PACKAGES)

faults: ## every fault that is to be survived, with a table; takes long
	go run ./integration/faults

SEED ?= 1
FAULTS ?= 8
torture: ## random faults on a cluster, and every job accounted for: SEED=n FAULTS=n RELEASE=commit
	ALL_TESTS=1 LONG_TESTS=1 FAIRLEAD_SEED=$(SEED) FAIRLEAD_FAULTS=$(FAULTS) FAIRLEAD_RELEASE=$(RELEASE) $(GO_TEST) -tags long -count=1 -timeout 30m -v -run '^TestTorture$$' ./integration/recovery

SEEDS ?= 200
# A release runs only as a binary.
TEST ?= $(if $(RELEASE)$(BESIDE),TestChecker,TestCheckerInVirtualTime)
check: ## random operations, judged by the promises: SEED=first SEEDS=n RELEASE=commit BESIDE=commit TEST=TestChecker|TestCheckerOverADay
	ALL_TESTS=1 LONG_TESTS=1 FAIRLEAD_SEED=$(SEED) FAIRLEAD_SEEDS=$(SEEDS) FAIRLEAD_RELEASE=$(RELEASE) FAIRLEAD_BESIDE=$(BESIDE) $(GO_TEST) -tags long -count=1 -timeout 60m -v -parallel 8 -run '^$(TEST)$$' ./integration/recovery

lint: ## golangci-lint, installed the first time
	./.ci/lint-go

FAIRLEAD := $(or $(FAIRLEAD_BINARY),go run ./cmd/agent)
bench: ## throughput and latency, side by side: FAIRLEAD_BINARY=file
	$(FAIRLEAD) bench

CLOUD_CASES := ^Ping|^Publish/.*(batch=1000|serial)|^Deliver/.*((leader|other)(/history)?|burst)$$|^App/(replicas=3/)?(varied(/output|/limit)?|empty=64(/full-history)?|idle)$$
bench-cloud: ## speed with 2 ms syncs, 0.5 ms round trips, and one or three replicas, as a table: ROUNDS=n BASELINE=binary RELEASE=commit SAMPLES=n CASES=regexp
	$(if $(and $(BASELINE),$(RELEASE)),$(error give BASELINE or RELEASE, not both))
	@$(if $(RELEASE),old=$$(integration/peers/build-release '$(RELEASE)') &&) $(FAIRLEAD) bench --apps --sync-time 2ms --rtt 0.5ms --messages 10000 --samples '$(or $(SAMPLES),50)' --rounds '$(or $(ROUNDS),1)' \
		--run '$(or $(value CASES),$(CLOUD_CASES))' $(if $(BASELINE),--baseline '$(BASELINE)') -o table \
		$(if $(RELEASE),--baseline "$$old/bin/fairlead" --baseline-worker "$$old/bin/goworker")

peers: ## speed beside BullMQ and Celery on Redis, as a table: JOBS=n ROUNDS=n BASELINE=binary ONLY=node|python FAIRLEAD_BINARY=file
	@./integration/peers/run $(if $(FAIRLEAD_BINARY),--agent '$(FAIRLEAD_BINARY)') $(if $(JOBS),--jobs '$(JOBS)') $(if $(ROUNDS),--rounds '$(ROUNDS)') $(if $(BASELINE),--baseline '$(BASELINE)') $(if $(ONLY),--only '$(ONLY)')

peers-handlers: ## handlers that take time, in every client, as a table: RELEASE=commit RABBITMQ=1 RIVER=1 SYNC=2ms|always|never ROWS=regexp JOBS=n ROUNDS=n FOLDER=path FAIRLEAD_BINARY=file
	@./integration/peers/run handlers $(if $(FAIRLEAD_BINARY),--agent '$(FAIRLEAD_BINARY)') $(if $(JOBS),--jobs '$(JOBS)') $(if $(ROUNDS),--rounds '$(ROUNDS)') \
		$(if $(RELEASE),--release '$(RELEASE)') $(if $(RABBITMQ),--rabbitmq) $(if $(RIVER),--river) $(if $(SYNC),--sync '$(SYNC)') $(if $(value ROWS),--rows '$(value ROWS)') $(if $(FOLDER),--folder '$(FOLDER)')

rivals: ## fairness beside Temporal, pg-boss and DBOS, as a table: SYSTEMS=names WORKLOADS=names LIMITS=none|n ROUNDS=n FOLDER=path FAIRLEAD_BINARY=file
	@PYTHONPATH=integration/peers python3 -B -m rivals $(if $(SYSTEMS),--systems $(SYSTEMS)) $(if $(WORKLOADS),--workloads $(WORKLOADS)) \
		$(if $(LIMITS),--limits $(LIMITS)) $(if $(ROUNDS),--rounds '$(ROUNDS)') $(if $(FOLDER),--folder '$(FOLDER)')

SIZE ?= both
scale: ## costs under load, as a table: ROW=name SIZE=usual|tenth|both
	@go run ./integration/faults --scale --only '$(ROW)' --size '$(SIZE)'

year: ## a year with the file from init, at full size on the real binary; takes hours
	FAIRLEAD_SLOW=1 $(GO_TEST) -tags long -count=1 -timeout 6h -parallel 1 -v -run '^TestAYear' ./integration/scale

sizing: ## memory and CPU by agents, queues, tenants and payload, as a table
	@go run ./integration/faults --sizing --size '$(SIZE)'

deploy: ## check what is in deploy/ with the parsers of those who read it
	cd deploy/check && $(GO_TEST) -count=1 ./...

cluster: ## the chart against a real API server, and the alerts in a real Prometheus
	./deploy/check/cluster/run

host: ## the package in an emulated Debian: its page, a power cut, a full disk, and upgrades from 0.8.0, 0.9.0, 1.0.0, 1.1.0, 1.2.0, 1.3.0 and 1.4.0
	cd deploy/check && FAIRLEAD_HOST='$(CURDIR)/bin/host' $(GO_TEST) -count=1 -timeout 90m -v -run '^TestOnAnEmulatedHost$$' ./release

release: ## everything that a release consists of, into dist/; CLIENT=go|python|node|ruby builds only its packages, for this machine; PLATFORM=linux/amd64|all
	cd deploy/release && go run . -o ../../dist -only "$(PLATFORM)" -client "$(CLIENT)"

site: ## the documentation as a site that can be searched, into dist/site
	./site/build

ci: ## what must hold before a change lands
	./.ci/run

everything: ## what must hold before a release: make ci, with every earlier release and the checks that compile for long
	ALL_TESTS=1 ./.ci/run

clean: ## remove what was built
	rm -rf bin dist
