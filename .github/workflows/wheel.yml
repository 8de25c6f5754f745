name: Wheel

on:
  push:
    tags: ["**"]

permissions:
  contents: read

jobs:
  wheel:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - run: python -m pip wheel --no-deps --wheel-dir dist .
      - name: Run a lesson from the wheel, outside the checkout
        working-directory: ${{ runner.temp }}
        run: |
          python -m venv env
          env/bin/pip install "$(echo "$GITHUB_WORKSPACE"/dist/*.whl)[ci]"
          env/bin/natslab test 00-meet-the-lab.ipynb
      - uses: actions/upload-artifact@v4
        with:
          name: wheel
          path: dist/*.whl
          if-no-files-found: error
