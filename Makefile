# Everything runs in a virtual environment of its own, .venv, which the first target that needs it makes.
PYTHON ?= python3
VENV ?= .venv
BIN := $(VENV)/bin
STAMP := $(VENV)/.installed
PYTEST := $(BIN)/python -m pytest -p no:nbval
# Most tests wait for servers, so two cores carry four of them; a browser needs a core.
WORKERS ?= 4
BROWSERS ?= 2
BROWSER_PART := $(shell find labextension/src labextension/style labextension/schema -type f)
SERVER_TESTS := tests --ignore=tests/browser --ignore=tests/benchmarks --ignore=tests/notebooks

# Kernels start three times as fast from compiled files.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help lab test check lint format unit oldest notebooks browser coverage soak bench docs snapshots pictures build clean

help:  ## this list
	@awk -F ':.*## ' '/^[a-z]+:.*## / {printf "make %-11s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

lab: $(STAMP)  ## JupyterLab on the lessons; PORT=8899 chooses where
	$(BIN)/natslab lab $(if $(PORT),--port $(PORT))

test: lint unit notebooks browser  ## everything: lint, unit, notebooks and browser
	@$(BIN)/python -m tests.plugins.missing_programs

check: lint  ## lint and a few tests of every layer, in under three minutes
	$(PYTEST) -q -n $(WORKERS) --dist loadfile -m 'not soak' @tests/check.txt

$(STAMP): pyproject.toml hatch_build.py labextension/package-lock.json $(BROWSER_PART)
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || \
	  { echo "natslab needs Python 3.11 or newer; say which: make PYTHON=python3.12"; exit 1; }
	@$(PYTHON) -m venv $(VENV) || \
	  { echo "Python cannot make a virtual environment; on Debian: apt install python3-venv"; exit 1; }
	$(BIN)/python -m pip install --quiet --upgrade pip
	$(BIN)/python -m pip install --quiet -e '.[lab,test]'
	@touch $@

lint: $(STAMP)  ## ruff and mypy
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy

unit: $(STAMP)  ## tests with real servers; T=tests/test_docs.py runs just that
	$(PYTEST) -n $(WORKERS) --dist loadfile -m 'not soak' $(or $(T),$(SERVER_TESTS))

oldest:  ## unit, with the oldest packages that pyproject.toml allows
	@mkdir -p $(VENV)-oldest
	@sed -n 's/.*"\([a-zA-Z][a-zA-Z-]*\)>=\([0-9.]*\).*/\1==\2/p' pyproject.toml > $(VENV)-oldest/constraints.txt
	PIP_CONSTRAINT=$(VENV)-oldest/constraints.txt $(MAKE) $(VENV)-oldest/.installed VENV=$(VENV)-oldest
	$(MAKE) unit VENV=$(VENV)-oldest

notebooks: $(STAMP)  ## every lesson: each output is what is stored
	$(PYTEST) -n $(WORKERS) -m 'not soak' tests/notebooks

browser: $(STAMP)  ## tests in JupyterLab and Chromium
	$(PYTEST) -n $(BROWSERS) --dist loadfile -m 'not soak' tests/browser

# Every process writes a file of its own. Tracing slows tests down, so the report also follows a failure.
coverage: export COVERAGE_FILE = $(CURDIR)/build/coverage/data
coverage: $(STAMP)  ## branch coverage of unit and notebooks, with kernels and child processes; T=... for a part
	rm -rf build/coverage && mkdir -p build/coverage
	COVERAGE_PROCESS_START=$(CURDIR)/pyproject.toml $(PYTEST) -q -n $(WORKERS) --dist loadfile -m 'not soak' \
	  --timeout 400 $(or $(T),tests --ignore=tests/browser --ignore=tests/benchmarks); status=$$?; \
	$(BIN)/coverage combine -q && $(BIN)/coverage html -q -d build/coverage/html && $(BIN)/coverage report && exit $$status

format: $(STAMP)  ## let ruff format the code and mend what it can
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .

soak: $(STAMP)  ## the long versions of the tests
	NATSLAB_SOAK=1 $(PYTEST) -n $(WORKERS) -m soak --timeout 900 tests

bench: $(STAMP)  ## every benchmark against its aim; see docs/benchmarks.md
	$(BIN)/python -m tests.benchmarks

docs: $(STAMP)  ## generate docs/commands.md and the command index
	$(BIN)/python -m natslab.commands.reference

snapshots: $(STAMP)  ## update the snapshots after an intended change
	$(PYTEST) -q -n $(WORKERS) --dist loadfile -m 'not soak' --snapshot-update $(or $(T),$(SERVER_TESTS))

pictures: $(STAMP)  ## run the lessons and store their outputs; take the pictures of the docs
	$(BIN)/python -m tests.browser.pictures

build: $(STAMP)  ## wheel and source distribution into dist/
	rm -rf dist natslab/labextension natslab/drawing/static/*.js  # what is there may be for development
	$(BIN)/python -m build

clean:  ## remove .venv and all that was built
	rm -rf $(VENV) $(VENV)-oldest dist build natslab/labextension natslab/drawing/static/*.js labextension/lib \
	  labextension/node_modules labextension/tsconfig.tsbuildinfo
