# The image to build, and what builds it: docker, podman, nerdctl or buildah.
IMAGE ?= registry.example/steadwatch/controller:v0.1.0
BUILDER ?= docker
CONTROLPLANE = go run ./hack/controlplane/cmd/controlplane

.PHONY: help
help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "%-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## compile bin/controller
	go build -o bin/controller ./cmd/controller

.PHONY: demo
demo: ## a rollout and two faults, beside client-go, on a local control plane; Ctrl-C cleans up
	go build -o bin/ ./cmd/controller ./hack/demo && bin/demo

.PHONY: test
test: ## the tests, on a real API server
	hack/test.sh

.PHONY: test-long
test-long: ## what takes minutes by nature: the controller under every fault
	hack/test.sh -v -tags long -timeout 60m ./hack/system ./pkg/informer
	cd hack/controller-runtime && go test -v -tags long -run TestFrozen .

.PHONY: compare
compare: build ## benchmarks beside client-go and controller-runtime; ARGS=-h lists the flags
	cd hack/controller-runtime && go build -o ../../bin/ ./compare/...
	bin/compare $(ARGS)

.PHONY: fuzz
fuzz: ## fuzz the informer's list and watch decoders, each for FUZZTIME (7m)
	for target in FuzzList FuzzWatch FuzzProtobuf; do \
		go test ./pkg/informer -run '^$$' -fuzz $$target -fuzztime $(or $(FUZZTIME),7m) || exit; \
	done

.PHONY: verify
verify: ## format, vet, staticcheck, imports, generated files, manifests; prints the size
	hack/verify.sh

.PHONY: generate
generate: ## deepcopy, clientset, apply configurations, CRDs
	hack/update-codegen.sh

.PHONY: queue-plot
queue-plot: ## draw docs/queue.png: recovery after an outage, beside client-go
	go test -C hack/controller-runtime -count=1 -vet=off -v ./recovery -plot "$(CURDIR)/docs/queue.png"

.PHONY: up
up: ## start a control plane in .run/ and leave it running
	$(CONTROLPLANE) up

.PHONY: down
down: ## stop it and remove what it left
	$(CONTROLPLANE) down

.PHONY: image
image: ## build the container image IMAGE
	$(BUILDER) build --build-arg VERSION=$(lastword $(subst :, ,$(IMAGE))) -t $(IMAGE) .

.PHONY: clean
clean: down ## also remove bin/
	rm -rf bin
