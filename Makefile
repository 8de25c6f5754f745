# Everything runs in a virtual environment of its own, .venv, which the first target that needs it makes.
PYTHON ?= python3
VENV ?= .venv
BIN := $(VENV)/bin
STAMP := $(VENV)/.installed
PYTEST := $(BIN)/python -m pytest -p no:nbval
# What failed while all cores were busy runs once more, alone; a fault fails twice, and both are printed.
ALONE = [ $$? = 1 ] && $(PYTEST) --last-failed --last-failed-no-failures none
# Most tests wait for servers, so two cores carry four of them; a browser needs a core.
WORKERS ?= 4
BROWSERS ?= 2
BROWSER_PART := $(shell find labextension/src labextension/style labextension/schema -type f)
SERVER_TESTS := tests --ignore=tests/browser --ignore=tests/benchmarks --ignore=tests/notebooks
VIEW_TESTS := $(filter-out %_live.py,$(wildcard tests/views/test_*.py)) tests/playback/test_filmstrip.py

# Kernels start three times as fast from compiled files.
unexport PYTHONDONTWRITEBYTECODE

.PHONY: help lab test lint format unit oldest notebooks browser soak bench docs references pictures build clean

help:  ## this list
	@awk -F ':.*## ' '/^[a-z]+:.*## / {printf "make %-11s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

lab: $(STAMP)  ## JupyterLab on the lessons; PORT=8899 chooses where
	$(BIN)/natslab lab $(if $(PORT),--port $(PORT))

test: lint unit notebooks browser  ## prove everything: the next four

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
	$(PYTEST) -n $(WORKERS) --dist loadfile -m 'not soak' $(or $(T),$(SERVER_TESTS)) || { $(ALONE) $(or $(T),$(SERVER_TESTS)); }

oldest:  ## unit, with the oldest packages that pyproject.toml allows
	@mkdir -p $(VENV)-oldest
	@sed -n 's/.*"\([a-zA-Z][a-zA-Z-]*\)>=\([0-9.]*\).*/\1==\2/p' pyproject.toml > $(VENV)-oldest/constraints.txt
	PIP_CONSTRAINT=$(VENV)-oldest/constraints.txt $(MAKE) unit VENV=$(VENV)-oldest

notebooks: $(STAMP)  ## every lesson: each output is what is stored
	$(BIN)/natslab test --jobs $(WORKERS) --retry
	$(PYTEST) -n $(WORKERS) -m 'not soak' tests/notebooks || { $(ALONE) tests/notebooks; }

browser: $(STAMP)  ## tests in JupyterLab and Chromium
	$(PYTEST) -n $(BROWSERS) --dist loadfile -m 'not soak' tests/browser || { $(ALONE) tests/browser; }

format: $(STAMP)  ## let ruff format the code and mend what it can
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .

soak: $(STAMP)  ## the long versions of the tests, half an hour
	NATSLAB_SOAK=1 $(PYTEST) -m soak --timeout 900 tests

bench: $(STAMP)  ## every benchmark against its aim; see docs/benchmarks.md
	$(BIN)/python -m tests.benchmarks

docs: $(STAMP)  ## docs/commands.md from the declarations of the verbs
	$(BIN)/python -m natslab.commands.reference

references: $(STAMP)  ## store what the views draw in their tests, after a change that is meant
	rm -f tests/data/references.tsv
	$(PYTEST) -q -n $(WORKERS) --dist loadfile --references $(VIEW_TESTS)

pictures: $(STAMP)  ## run the lessons and store their outputs; take the pictures of the docs
	$(BIN)/python -m tests.browser.pictures

build: $(STAMP)  ## wheel and source distribution into dist/
	rm -rf dist natslab/labextension natslab/drawing/static/*.js  # what is there may be for development
	$(BIN)/python -m build

clean:  ## remove .venv and all that was built
	rm -rf $(VENV) $(VENV)-oldest dist build natslab/labextension natslab/drawing/static/*.js labextension/lib \
	  labextension/node_modules labextension/tsconfig.tsbuildinfo
