# Two commands:  make run    builds the server at -O1 and starts it with its data in ./data
#                make test   builds and runs every kind of test; the last line is 'N passed, N failed, N skipped'
#                make check  the broker's C tests, unoptimized: the quickest test of a change
#                make cluster    etcd, two name servers and three replicas on loopback
#                make test-full  every suite: more arrangements, all SDKs, valgrind, more seeds
#                make test-platforms [PARTS=...]  systemd, Docker, Kubernetes, arm64 and the tarball,
#                            and three hosts from `skylark cluster init`; needs root
#                make release    an optimized build, in build/release
#                make profiled   the same, guided by a profile, in build/profiled; `make dist` and the benchmarks use it
#                make install / make deb    the program and what belongs to it below PREFIX; a Debian package
#                make dist   the Debian packages, the chart, and tarballs and images for amd64 and arm64, in build/dist
#                make night  the full run with hours of new seeds, the deep analyzer and the heavy cases
#                make coverage   reports by module which functions and lines the tests run
#                make lint   formatters, linters and type checkers
#                make generate   writes all generated files that are committed
# For an application's tests, run `make quick` and then `build/quick/src/app/skylark server --dev`.
.PHONY: generate run quick cluster check test test-full test-platforms lint night coverage release configure-release profiled install deb arm64 dist api
DATA ?= ./data
PORT_SHIFT ?= 0
BUILD ?= build/plain
PREFIX ?= /usr/local
# tools/install puts helm there, and a Go if that of the system is too old for the tests.
export PATH := $(CURDIR)/build/go/bin:$(CURDIR)/build/helm/bin:$(PATH)

run: quick
	exec build/quick/src/app/skylark server --data $(DATA)

cluster: quick
	tools/install etcd
	exec tools/cluster build/quick/src/app/skylark $(DATA)/cluster $(PORT_SHIFT)

# Hardened like a release, but less optimized, so that the first start does not wait for the compiler.
quick:
	tools/install build
	cmake -S . -B build/quick -G Ninja -DCMAKE_BUILD_TYPE=MinSizeRel -DCMAKE_C_FLAGS_MINSIZEREL="-O1 -g1" -DSKYLARK_TESTS=OFF
	cmake --build build/quick --target skylark

check:
	tools/install build check
	tests/run check

test:
	tools/install build test lint
	tests/run $(TEST_OPTIONS)

test-full:
	tools/install build test lint
	tests/run --full

test-platforms:
	tools/install trees
	tests/platforms/run $(PARTS)

lint:
	tools/install build lint
	tools/lint

generate:
	test -f $(BUILD)/build.ninja || cmake -S . -B $(BUILD) -G Ninja -DCMAKE_BUILD_TYPE=Release
	cmake --build $(BUILD) --target skylark
	tools/generate $(BUILD)/src/app/skylark

night:
	tools/install build test lint
	tests/run --night

# The report also follows a failed test. The pattern is all system suites except those of packaging.
coverage:
	tools/install build test coverage
	cmake -S . -B build/coverage -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_C_COMPILER=clang -DCMAKE_CXX_COMPILER=NOTFOUND -DSKYLARK_COVERAGE=ON
	rm -rf build/coverage/profiles
	status=0; \
	tests/run --build build/coverage sim || status=1; \
	FEW_SEEDS=1 tests/run --build build/coverage --full unit cli 'system/[!p]*' security/matrix \
		mqtt/conformance mqtt/clients mqtt/bad_input console/api java/controller_group || status=1; \
	tools/coverage build/coverage && exit $$status

release: configure-release
	cmake --build build/release

configure-release:
	tools/install build
	cmake -S . -B build/release -G Ninja -DCMAKE_BUILD_TYPE=Release -DSKYLARK_TESTS=OFF -DSKYLARK_LTO=ON

# Builds a program that counts what it runs, trains it unless it is unchanged, and builds again.
COUNTING = build/instrumented/src/app/skylark
PROFILE = $(CURDIR)/build/instrumented/profile
profiled:
	tools/install build go etcd
	cmake -S . -B build/instrumented -G Ninja -DCMAKE_BUILD_TYPE=MinSizeRel -DCMAKE_C_FLAGS_MINSIZEREL=-O2 \
		-DSKYLARK_TESTS=OFF -DSKYLARK_PROFILE_WRITE="$(PROFILE)"
	cmake --build build/instrumented --target skylark
	test "$(PROFILE)/complete" -nt $(COUNTING) || { rm -rf "$(PROFILE)" build/profiled \
		&& bench/train $(COUNTING) > build/instrumented/train.log && touch "$(PROFILE)/complete"; }
	cmake -S . -B build/profiled -G Ninja -DCMAKE_BUILD_TYPE=Release -DSKYLARK_TESTS=OFF -DSKYLARK_LTO=ON \
		-DSKYLARK_PROFILE_USE="$(PROFILE)"
	cmake --build build/profiled

# The program, man pages, units of systemd, and a configuration file unless there is one.
install: release
	cmake --install build/release --prefix $(PREFIX)

# build/skylark_*.deb, to be installed with apt-get install ./build/skylark_*.deb
deb: release
	tools/install package
	cmake --build build/release --target package
	rm -f build/skylark_*.deb build/libskylark*.deb
	mv build/release/*.deb build/

# The arm64 unit tests share this build, so it has no link-time optimization.
arm64:
	tools/install build cross
	sysroot=$$(tools/arm64-sysroot) && cmake -S . -B build/arm64 -G Ninja --toolchain cmake/arm64-toolchain.cmake \
		-DCMAKE_SYSROOT="$$sysroot" -DCMAKE_BUILD_TYPE=MinSizeRel -DCMAKE_C_FLAGS_MINSIZEREL=-O2
	cmake --build build/arm64 --target skylark

# `make dist CROSS=` builds only for this machine.
CROSS ?= $(if $(filter x86_64,$(shell uname -m)),arm64)
dist: profiled $(CROSS)
	tools/install package image etcd-current
	tools/dist build/profiled build/dist $(CROSS:%=build/%)

# The API reference of libskylark, build/api/index.html.
api:
	tools/install docs
	doxygen
