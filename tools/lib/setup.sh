# Sourced by tools/quickstart and tools/test: installs missing packages, configures and builds.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cd "$top"
jobs=${TROUPE_JOBS:-$(nproc)}
# This holds a few checkouts and their precompiled headers. With ccache's default of 5 GB, each build would evict the last.
export CCACHE_MAXSIZE=${CCACHE_MAXSIZE:-15G}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/troupe
dependencies=""  # debian or conda, once choose_dependencies has run
python=/usr/bin/python3

say() { printf '%s\n' "== $*"; }
fail() { printf '%s\n' "$(basename "$0"): $*" >&2; exit 1; }

. tools/portable/environment.sh

is_installed() { dpkg-query -W -f '${Status}' "$1" 2>/dev/null | grep -q '^install ok installed$'; }

as_root() {
  if [ "$(id -u)" = 0 ]; then "$@"
  elif command -v sudo >/dev/null; then sudo "$@"
  else fail "cannot install missing packages without sudo; run as root: $*"
  fi
}

# missing_packages LIST…: prints the packages that are not installed. Each LIST is a file in tools/lib with the names of packages.
missing_packages() {
  local name
  while read -r name; do
    case $name in ''|'#'*) continue ;; esac
    is_installed "$name" || echo "$name"
  done < <(cat "${@/#/tools/lib/}")
}

can_install_debian_packages() {
  local answer
  grep -sqx 'ID=debian' /etc/os-release && ! grep -qE '^VERSION_ID="([0-9]|1[01])"' /etc/os-release || return 1
  [ "$(id -u)" != 0 ] || return 0
  # Without asking for it, sudo demands a password only from a user who may use it.
  answer=$(LC_ALL=C sudo -n -v 2>&1) || [[ $answer == *"password is required"* ]]
}

# Debian's own compiler and CMake are too old, so its libraries can be used only with those in PATH.
has_build_tools() {
  local gcc cmake
  gcc=$("${CXX:-c++}" -dM -E -xc++ /dev/null 2>/dev/null) && cmake=$(cmake --version 2>/dev/null) || return 1
  [[ $gcc =~ __GNUC__\ ([0-9]+) ]] && ((BASH_REMATCH[1] >= 16)) &&
    [[ $cmake =~ ([0-9]+)\.([0-9]+) ]] && ((BASH_REMATCH[1] * 100 + BASH_REMATCH[2] >= 404))
}

is_built_with_toolchain() { grep -sq '^TROUPE_TOOLCHAIN:' "build/$1/CMakeCache.txt"; }

# choose_dependencies LIST…: decides where the compiler and the libraries come from. A build with conda-forge's stays with them.
choose_dependencies() {
  [ -z "$dependencies" ] || return 0
  dependencies=${TROUPE_DEPENDENCIES:-}
  case $dependencies in
    conda) ;;
    debian) has_build_tools || fail "TROUPE_DEPENDENCIES=debian needs GCC 16 as c++ and CMake 4.4 in PATH" ;;
    "")
      dependencies=conda
      if ! is_built_with_toolchain release && has_build_tools &&
        { [ -z "$(missing_packages "$@")" ] || can_install_debian_packages; }; then
        dependencies=debian
      fi ;;
    *) fail "TROUPE_DEPENDENCIES must be debian or conda, got $dependencies" ;;
  esac
}

# install_packages [LIST…]: the conda-forge environment replaces all lists.
install_packages() {
  [ $# -gt 0 ] || set -- packages
  choose_dependencies "$@"
  if [ "$dependencies" = conda ]; then
    [ "$python" != /usr/bin/python3 ] || use_toolchain
    return
  fi
  install_debian_packages "$@"
  install_boost
}

# install_debian_packages LIST…
install_debian_packages() {
  local missing
  mapfile -t missing < <(missing_packages "$@")
  [ ${#missing[@]} -gt 0 ] || return 0
  command -v apt-get >/dev/null || fail "apt-get is not available; install these packages manually: ${missing[*]}"
  say "installing ${#missing[@]} packages"
  as_root apt-get update -qq
  apt_install "${missing[@]}"
}

# RUNLEVEL keeps services from starting, because each head starts its own Redis.
apt_install() {
  as_root env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "$@" >/dev/null
}

# Debian 12 has Boost with PFR only in a package that conflicts with the packages built for its default Boost, such as
# SciPy. The headers are therefore extracted from that package.
install_boost() {
  local own=$cache/boost usual fetched
  [ ! -f /usr/include/boost/pfr.hpp ] && [ ! -f "$own/usr/include/boost/pfr.hpp" ] || return 0
  say "installing Boost"
  [[ $(apt-cache policy libboost-dev 2>/dev/null) =~ Candidate:\ ([0-9.]+) ]] || as_root apt-get update -qq
  usual=$(apt-cache policy libboost-dev | sed -n 's/^ *Candidate: //p')
  if dpkg --compare-versions "$usual" ge 1.81; then
    apt_install libboost-dev
    return
  fi
  fetched=$(mktemp -d)
  (cd "$fetched" && apt-get download -qq libboost1.81-dev 2>/dev/null) || fail "cannot download the package libboost1.81-dev"
  rm -rf "$own" "$own.new"
  mkdir -p "$own.new"
  dpkg-deb -x "$fetched"/*.deb "$own.new" && mv "$own.new" "$own"
  rm -rf "$fetched"
}

# The Python package needs nanobind, which Debian 12 lacks. Without PyPI, the build leaves the package out.
install_nanobind() {
  local own=$cache/nanobind requirement
  requirement=$(grep -o 'nanobind==[0-9.]*' pyproject.toml)
  [ ! -d "$own/${requirement/==/-}.dist-info" ] || return 0
  say "installing nanobind"
  rm -rf "$own.new"
  "$python" -m pip install --quiet --disable-pip-version-check --target "$own.new" "$requirement" || return 0
  rm -rf "$own"
  mv "$own.new" "$own"
}

# Without a CUDA toolkit, GPU support needs NVIDIA's header wheels. The script says why if it cannot install them.
install_gpu_headers() {
  local interpreter=$python
  "$interpreter" -m pip --version >/dev/null 2>&1 || interpreter=python3
  PYTHON=$interpreter tools/lib/gpu_headers >/dev/null || true
}

# Returns whether the build directory of a preset has the chosen compiler.
is_configured() {
  [ -f "build/$1/build.ninja" ] || return 1
  if is_built_with_toolchain "$1"; then [ "$dependencies" != debian ]; else [ "$dependencies" != conda ]; fi
}

# configure PRESET [CMAKE_OPTION…]
configure() {
  local output options=("${@:2}")
  say "configuring $1"
  [ "$dependencies" != conda ] || options+=(--toolchain "$top/tools/portable/toolchain.cmake")
  [ ! -f "build/$1/build.ninja" ] || is_configured "$1" || options+=(--fresh)
  output=$(cmake --preset "$1" "${options[@]}" 2>&1) || { echo "$output" >&2; fail "CMake configuration failed"; }
  sed -n 's/^-- \(TROUPE_CUDA is left out\)/\1/p' <<<"$output"
}

# build PRESET TARGET…
build() {
  local preset=$1; shift
  is_configured "$preset" || configure "$preset"
  say "building $preset ($*)"
  cmake --build "build/$preset" -j "$jobs" --target "$@"
}
