#!/usr/bin/env bash
# Runs Python with the libraries that the interoperability tests compare Weir with.
#
#   python.sh install        creates the virtual environment, once
#   python.sh ARGUMENT...    runs Python in it
#   python.sh --spark ...    does the same in a second environment with Spark, which needs Java 17
#
# Needs python3 with its venv module. PYTHON_DIST is where the environment is kept
# (default: ${XDG_CACHE_HOME:-$HOME/.cache}/weir/python).
set -euo pipefail
requirements=$(dirname "$0")/python-requirements.txt
dist=${PYTHON_DIST:-${XDG_CACHE_HOME:-$HOME/.cache}/weir/python}
if [ "${1:-}" = --spark ]; then
  shift
  requirements=$(dirname "$0")/spark-requirements.txt dist=$dist-spark
fi

if ! cmp -s "$requirements" "$dist/installed.txt"; then
  python3 -m venv "$dist" >&2
  "$dist/bin/pip" install -q --no-compile --disable-pip-version-check -r "$requirements" >&2
  cp "$requirements" "$dist/installed.txt"
fi
[ "${1:-}" = install ] || exec "$dist/bin/python" "$@"
