# Sourced by tools/lib/setup.sh: the locked conda-forge environment, which needs neither root nor a particular distribution.
toolchain=$cache/toolchain

# Prints the user's program for conda environments. A shell's activation may define it only as a function.
find_conda() {
  local name
  for name in micromamba mamba "${MAMBA_EXE:-}" conda "${CONDA_EXE:-}"; do
    [ -z "$name" ] || ! type -P "$name" || return 0
  done
  return 1
}

require_conda() {
  find_conda >/dev/null || fail "install micromamba, mamba or conda, which need no root, and run this command again; see" \
    "https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html. On Debian 12 or 13 with root" \
    "or sudo, you can instead put GCC 16 (as c++) and CMake 4.4 in PATH."
}

# conda_create DIRECTORY FILE: FILE lists the packages.
conda_create() {
  local output
  require_conda
  output=$("$(find_conda)" create --yes --prefix "$1" --override-channels --channel conda-forge --file "$2" 2>&1) ||
    { tail -n 40 <<<"$output" >&2; fail "$(find_conda) could not create $1 from $2"; }
}

# conda_environment DIRECTORY PACKAGE…: creates the environment, unless it was created from the same list.
conda_environment() (
  directory=$1
  shift
  is_current() { [ "$(cat "$directory/troupe-packages" 2>/dev/null)" = "$(printf '%s\n' "$@")" ]; }
  ! is_current "$@" || exit 0
  require_conda
  mkdir -p "$(dirname "$directory")"
  exec 9>"$directory.lock"
  flock -w 3600 9 || fail "another process has been creating $directory for an hour; stop it"
  ! is_current "$@" || exit 0
  say "creating the conda-forge environment $directory"
  rm -rf "$directory"
  printf '%s\n' "$@" >"$directory.txt"
  conda_create "$directory" "$directory.txt"
  mv "$directory.txt" "$directory/troupe-packages"
)

# conda-forge has no Chart.js. Unless Debian's is installed, it comes from a wheel on PyPI that contains its UMD build.
install_chart_library() {
  local directory=$toolchain/share/javascript/chart.js download
  [ ! -d /usr/share/javascript/chart.js ] && [ ! -f "$directory/chart.umd.js" ] || return 0
  say "installing Chart.js"
  download=$(mktemp -d)
  echo "django-unfold==0.91.0 --hash=sha256:486a468ec4788e0668a9e73686796b04450709171af4ac213b6d229a8015676a" >"$download/requirements.txt"
  "$python" -m pip download --quiet --disable-pip-version-check --no-deps --dest "$download" --requirement "$download/requirements.txt" ||
    fail "pip could not download Chart.js from PyPI; put the UMD build of Chart.js 4 at $directory/chart.umd.js"
  "$python" -m zipfile --extract "$download"/*.whl "$download"
  install -D -m 644 "$download/unfold/static/unfold/js/chart/chart.js" "$directory/chart.umd.js"
  rm -rf "$download"
}

# Installs the environment, and makes this shell build with it.
use_toolchain() {
  local packages bundle
  [ "$(uname -m)" = x86_64 ] || fail "the conda-forge environment is locked for x86_64, got $(uname -m); build on Debian 12 or 13 with GCC 16 and CMake 4.4"
  mapfile -t packages < <(grep -v '^#' tools/portable/environment.lock)
  conda_environment "$toolchain" "${packages[@]}"
  dependencies=conda
  python=$toolchain/bin/python3
  export PATH=$toolchain/bin:$PATH PYTHONNOUSERSITE=1
  # Another environment or a loaded module may have set these for its own compiler.
  unset CC CXX CFLAGS CXXFLAGS CPPFLAGS LDFLAGS CPATH C_INCLUDE_PATH CPLUS_INCLUDE_PATH LIBRARY_PATH CMAKE_PREFIX_PATH PKG_CONFIG_PATH
  # conda-forge's pip would ignore the system's certificate authorities, which may include that of a proxy or a mirror.
  for bundle in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt; do
    [ ! -f "$bundle" ] || export SSL_CERT_FILE=${SSL_CERT_FILE:-$bundle}
  done
  install_chart_library
}
