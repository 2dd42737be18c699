# To try Kiosc: make run. To check a change: make test lint e2e.

# Without -buildvcs=false, Go finds test results of another checkout's files in its cache. The rest is as in make build,
# so that everything but the tests with the race detector is compiled once.
export GOFLAGS := -buildvcs=false -trimpath
export CGO_ENABLED := 0
VERSION ?= dev
PROGRAM ?= bin/kiosc
# Build tags for make build. yamux selects hashicorp/yamux as the multiplexer.
TAGS :=
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
GOVULNCHECK := golang.org/x/vuln/cmd/govulncheck@v1.9.0
VULNDB ?= https://vuln.go.dev
# .ci/run runs lint and e2e-needs concurrently, and apt fails if it is already running. A dockerd that is started must
# not inherit the lock.
APT_LOCK := flock --close --timeout 3600 deploy/need
NEED_LOCKED := $(APT_LOCK) deploy/need
NEED_NPM := command -v npm >/dev/null || \
	{ echo 'npm is missing: install Node.js 18 or newer to build the web UI' >&2; exit 1; }

.PHONY: run build image dist dist-check assets test test-fast lint bench bench-proxy bench-report e2e soak \
	vm-test screenshots manual-images e2e-needs fuzz cli clean

# This is checked while make reads the file, because cmd.exe can run neither the recipes nor uname and find.
ifneq ($(filter run,$(or $(MAKECMDGOALS),run)),)
ifneq ($(if $(filter Windows_NT,$(OS)),Windows,$(shell uname -s)),Linux)
$(error Kiosc's server needs Linux. Run "make run" in a Linux virtual machine, or in WSL 2 on Windows. To use an \
	existing site from this computer, build the CLI with "make cli" (in cmd.exe or PowerShell: "go build"), then run \
	"kiosc login URL")
endif
endif

# build is no prerequisite, so that the checks come first, also with -j. go list fails if Go is too old.
run: ## build kiosc and start it on the local Docker Engine
	@command -v go >/dev/null || { echo 'go is missing: install Go 1.26 or newer to build Kiosc' >&2; exit 1; }
	@go list -m >/dev/null
	@$(MAKE) --no-print-directory -q assets || $(NEED_NPM)
	@DOCKER_HOST="$${KIOSC_DOCKER_HOST:-$$DOCKER_HOST}" deploy/need docker
	@deploy/need restic=restic || echo 'Continuing without restic, so volume snapshots are off.' >&2
	@$(MAKE) --no-print-directory build
	exec bin/kiosc dev

GO_LDFLAGS = -s -w -X kiosc/manager/cli.Version=$(VERSION) $$(TZ=UTC git log -1 --date=format-local:%FT%TZ \
	--format='-X kiosc/manager/cli.Commit=%H -X kiosc/manager/cli.Date=%cd' 2>/dev/null)

build: assets ## build the static binary $(PROGRAM)
	go build -tags "$(TAGS)" -ldflags "$(GO_LDFLAGS)" -o $(PROGRAM) .

CLI_DIR := bin
cli: ## build the CLI for macOS and Windows in $(CLI_DIR)
	set -e; for os in darwin windows; do for arch in amd64 arm64; do export GOOS=$$os GOARCH=$$arch; \
		go build -ldflags "$(GO_LDFLAGS)" -o $(CLI_DIR)/kiosc-$(VERSION)-$$os-$$arch$$(go env GOEXE) .; done; done

image: build ## build the Docker image kiosc:$(VERSION) for deploy/docker/compose.yaml
	@deploy/need docker iptables=iptables restic=restic /etc/ssl/certs/ca-certificates.crt=ca-certificates
	go run ./deploy/docker kiosc:$(VERSION) $(PROGRAM) | docker load

dist: ## build release VERSION in dist/: binaries, Debian packages and images for amd64 and arm64
	@deploy/need mmdebstrap=mmdebstrap
	deploy/release/build $(VERSION)

dist-check: ## build a release twice to verify that it is reproducible (slow)
	@deploy/need mmdebstrap=mmdebstrap
	deploy/release/check

assets: webui/assets/dist/manifest.json ## build the web UI's scripts and styles

webui/assets/dist/manifest.json: webui/frontend/node_modules/.package-lock.json manager/locale/de/browser.json \
		$(shell find webui/frontend/src webui/templates -type f 2>/dev/null) \
		$(wildcard webui/*.go webui/frontend/*.mjs webui/frontend/icons.txt webui/frontend/package.json)
	cd webui/frontend && npm run build

%/node_modules/.package-lock.json: %/package-lock.json
	@$(NEED_NPM)
	cd $* && npm ci --no-audit --no-fund
	@touch $@

# Packages as ./PATH, with tests that start neither Docker containers nor the program nor clusters.
FAST = $(shell go list ./... | sed -n 's,^kiosc/,./,p' | grep -vE '^./(agent|deploy|cluster/consensus|manager$$|manager/managertest/matrix)')
# The race detector doesn't look into libraries where Kiosc's own code would show a race as well, and which it makes
# several times as slow. It can't be kept out of encoding/json and cbor: it would see races that aren't any.
UNINSTRUMENTED := golang.org/x/crypto/argon2 golang.org/x/crypto/scrypt go.etcd.io/bbolt/... regexp/... \
	text/template/... html/template
# go test discards DWARF when it links, so none is generated. -race also checks unsafe.Pointer conversions, which in the
# standard library only slows down reflection. A package gets the flags of the last pattern that it matches.
RACE := -race -gcflags=all=-dwarf=false '-gcflags=std=-dwarf=false -d=checkptr=0' \
	$(foreach pattern,$(UNINSTRUMENTED),'-gcflags=$(pattern)=-dwarf=false -race=false')
# What it reports in others' code and does no harm is listed, with the reason. By default, it waits a second at each exit.
GORACE := atexit_sleep_ms=100 suppressions='$(CURDIR)/deploy/testbed/races.txt'
# Packages with tests that do all of their work only without the race detector. Their names end in _Whole.
WHOLE = $(sort $(dir $(shell grep -rl --exclude-dir=node_modules --include='*_test.go' kiosc/deploy/testbed/amount \
	./*/)))
# Tests are run without go vet, which is a part of lint.
GOTEST := go run ./deploy/testbed/gotest -vet=off

# The longest packages start first. Three at a time keep two cores busy while tests wait for Docker and timers; more
# only starve the tests that have deadlines. agent follows agent/engine, whose many networks slow Docker down. GOGC
# reduces garbage collection, also in dockerd if this target starts it.
test: ## run unit and integration tests with a real Docker Engine, uncached
	@GOGC=400 deploy/need docker gcc=gcc restic=restic /usr/include/stdlib.h=libc6-dev nft=nftables \
		/lib/systemd/systemd-networkd=systemd
	CGO_ENABLED=1 GORACE="$(GORACE)" GOGC=400 $(GOTEST) $(RACE) -p 3 -count 1 -timeout 20m \
		./manager ./agent/engine ./manager/cli ./agent ./deploy/testbed ./proxy ./webui ./manager/managertest/matrix ./...
	CGO_ENABLED=1 GORACE="$(GORACE)" GOGC=400 $(GOTEST) $(RACE) -tags yamux -count 1 ./cluster/wire
	GOGC=400 $(GOTEST) -count 1 -timeout 10m -run '_Whole$$' $(WHOLE)

test-fast: ## run cached tests, without Docker, clusters, the permission matrix or the race detector
	$(GOTEST) $(FAST)

# Three tests at a time keep two cores busy; more only starve those that have deadlines.
e2e: build e2e-needs ## run end-to-end tests with the real binary and a browser
	GOGC=400 TESTBED_PROGRAM=$(abspath $(PROGRAM)) $(GOTEST) -tags e2e -count 1 -timeout 60m -parallel 3 \
		./deploy/testbed/e2e ./deploy/testbed/routes ./manager/external/screenshot \
		./deploy/monitoring ./manager/external/ldap ./manager/service/people ./manager/web/acme ./manager/node/backup
	$(GOTEST) -tags e2e -count 1 ./cluster/blob ./manager -run 'TestS3_|TestStore_(InS3|LeavesSpace|Faults)'

SOAK ?= 30m
SEED ?= 1
soak: build e2e-needs ## run a cluster under load with fault injection (SOAK=30m SEED=1)
	$(GOTEST) -tags e2e,soak -count 1 -timeout 24h ./deploy/testbed/e2e -run TestSoak -soak $(SOAK) -seed $(SEED)
	$(GOTEST) -tags soak -count 1 ./agent/enforcer -run TestSoak
	$(MAKE) fuzz

VM_TESTS ?= .
vm-test: build ## install the package on Debian 13 under QEMU and test it there (slow; needs root and x86-64)
	@deploy/need qemu-system-x86_64=qemu-system-x86 qemu-img=qemu-utils mmdebstrap=mmdebstrap mke2fs=e2fsprogs \
		ssh-keygen=openssh-client systemctl=systemd
	TESTBED_PROGRAM=$(abspath $(PROGRAM)) go test -vet=off -tags vm -count 1 -timeout 4h -v ./deploy/testbed/vm \
		-run '$(VM_TESTS)'

FUZZ ?= 5m
fuzz: build e2e-needs ## fuzz commands, encodings and requests (FUZZ=5m each, SEED=1)
	go test -vet=off -timeout 24h ./cluster/state -run RandomSequences -soak $(FUZZ) -seed $(SEED)
	go test -vet=off ./cluster/state -run '^$$' -fuzz FuzzCommand -fuzztime $(FUZZ) -fuzzminimizetime 50x
	go test -vet=off -tags e2e -timeout 24h ./deploy/testbed/routes -run Awkward -soak $(FUZZ) -seed $(SEED)

BROWSER_TEST = TESTBED_PROGRAM=$(abspath $(PROGRAM)) go test -vet=off -tags e2e,screenshots -count 1 \
	./deploy/testbed/e2e

screenshots: manual-images ## also capture every page (light, dark, desktop, phone) in e2e-artifacts/pages
	$(BROWSER_TEST) -run TestPagesFitAndCanBeRead -pictures $(CURDIR)/e2e-artifacts/pages

manual-images: build e2e-needs ## capture the manual's screenshots in docs/images
	$(BROWSER_TEST) -run TestManualImages

e2e-needs: ## install the prerequisites of make e2e: packages, two Docker Engines and two images
	GOGC=400 $(NEED_LOCKED) docker chromium=chromium chromium-headless-shell=chromium-headless-shell \
		firefox-esr=firefox-esr \
		/usr/share/fonts/truetype/dejavu=fonts-dejavu-core caddy=caddy nginx=nginx haproxy=haproxy slapd=slapd \
		/usr/share/doc/postgresql=postgresql docker-registry=docker-registry mmdebstrap=mmdebstrap \
		/lib/systemd/systemd=systemd docker-compose=docker-compose promtool=prometheus nft=nftables restic=restic \
		/etc/ssl/certs/ca-certificates.crt=ca-certificates tinyproxy=tinyproxy-bin openssl=openssl chattr=e2fsprogs
	$(APT_LOCK) deploy/testbed/need-engine
	deploy/testbed/need-apps
	deploy/testbed/need-base

lint: webui/frontend/node_modules/.package-lock.json .ci/lint/node_modules/.package-lock.json ## run static checks
	@! gofmt -l . | grep -v /node_modules/ >&2 || { echo 'Run gofmt on these files.' >&2; exit 1; }
	go vet -tags e2e,soak,screenshots,vm,lint ./...
	$(MAKE) cli
	go run $(STATICCHECK) -tags e2e,soak,screenshots,vm,lint ./...
	go run ./deploy/lint vulns go run $(GOVULNCHECK) -format json -db $(VULNDB) ./...
	@$(NEED_LOCKED) shellcheck=shellcheck git=git
	go run ./deploy/lint scripts
	$(GOTEST) -tags lint -count 1 ./deploy/lint -govulncheck $(GOVULNCHECK)

bench: ## run benchmarks, and compare Raft writes with etcd if it is installed
	go test -run '^$$' -bench . -benchmem -timeout 30m ./...
	go run ./deploy/testbed/bench/consensus writes logs failover snapshot
	go run ./deploy/testbed/bench/consensus --log wal writes logs
	$(MAKE) bench-report

bench-proxy: ## compare the proxy with nginx, HAProxy and Caddy (five minutes; PROTOCOL=http2 takes two)
	@deploy/need docker nginx=nginx haproxy=haproxy caddy=caddy h2load=nghttp2-client
	go build -o bin/bench-proxy ./deploy/testbed/bench/proxy
	bin/bench-proxy -protocol '$(PROTOCOL)'

bench-report: build e2e-needs ## compare a static report's load time on a slow link with nginx (needs root)
	TESTBED_PROGRAM=$(abspath $(PROGRAM)) go test -tags e2e -v -run '^$$' -bench . -benchtime 9x -timeout 30m \
		./deploy/testbed/bench/report

clean:
	rm -rf bin dist e2e-artifacts
