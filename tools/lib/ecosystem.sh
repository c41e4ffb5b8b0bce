# Sourced by tests/ecosystem/run: the virtual environment with third-party Python packages. It is kept between runs.

# install_ecosystem REQUIREMENTS: sets $ecosystem to the environment's directory. Returns 77 if PyPI is unreachable.
install_ecosystem() {
  local requirements=$1 python=/usr/bin/python3 kept=${XDG_CACHE_HOME:-$HOME/.cache}/troupe/ecosystem
  ecosystem=$kept/$({ "$python" -V; grep -v '^#' "$requirements"; } | sha256sum | cut -c1-16)
  [ ! -f "$ecosystem/complete" ] || return 0
  mkdir -p "$kept"
  # A virtual environment cannot be renamed, so the file `complete` marks the end of the installation.
  (
    flock --wait 3600 9 || { echo "ecosystem: timed out waiting for another installation in $kept" >&2; exit 1; }
    [ ! -f "$ecosystem/complete" ] || exit 0
    trap '[ -f "$ecosystem/complete" ] || rm -rf "$ecosystem"' EXIT
    rm -rf "$ecosystem"
    "$python" -m venv "$ecosystem" || exit 1
    pip=("$ecosystem/bin/python" -m pip --quiet --disable-pip-version-check)
    if ! "${pip[@]}" --retries 1 --timeout 30 index versions pip >/dev/null 2>&1; then
      echo "ecosystem: skipped, because PyPI is unreachable" >&2
      exit 77
    fi
    echo "== installing third-party Python packages in $ecosystem (about 6 GB)"
    # geventhttpclient has no wheel for Python 3.13, and GCC 14 treats a warning in its source as an error.
    CFLAGS="${CFLAGS:-} -Wno-error=incompatible-pointer-types" \
      "${pip[@]}" install --no-deps --no-compile --no-cache-dir --requirement "$requirements" || exit 1
    # This checks the installation, and compiles the small part of it that the tests use.
    PYTHONDONTWRITEBYTECODE="" "$ecosystem/bin/python" -c 'import hydra, lightning, wandb; from transformers import Trainer' || exit 1
    touch "$ecosystem/complete"
  ) 9>"$ecosystem.lock"
}
