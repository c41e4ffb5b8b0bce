# Sourced by tools/quickstart and tools/test: installs missing packages, configures and builds.
set -euo pipefail
top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
cd "$top"
jobs=${TROUPE_JOBS:-$(nproc)}
# This holds a few checkouts and their precompiled headers. With ccache's default of 5 GB, each build would evict the last.
export CCACHE_MAXSIZE=${CCACHE_MAXSIZE:-15G}

say() { printf '%s\n' "== $*"; }
fail() { printf '%s\n' "$(basename "$0"): $*" >&2; exit 1; }

is_installed() { dpkg-query -W -f '${Status}' "$1" 2>/dev/null | grep -q '^install ok installed$'; }

as_root() {
  if [ "$(id -u)" = 0 ]; then "$@"
  elif command -v sudo >/dev/null; then sudo "$@"
  else fail "cannot install missing packages without sudo; run as root: $*"
  fi
}

# missing_packages LIST…: prints the lines that are not installed. Each LIST is a file in tools/lib with the names of packages.
missing_packages() {
  local line name found names
  while read -r line; do
    case $line in ''|'#'*) continue ;; esac
    IFS='|' read -ra names <<<"$line"
    found=""
    for name in "${names[@]}"; do if is_installed "$name"; then found=$name; break; fi; done
    [ -n "$found" ] || echo "$line"
  done < <(cat "${@/#/tools/lib/}")
}

# install_packages [LIST…]
install_packages() {
  [ $# -gt 0 ] || set -- packages
  local missing line name names
  mapfile -t missing < <(missing_packages "$@")
  [ ${#missing[@]} -gt 0 ] || { install_boost; return 0; }
  command -v apt-get >/dev/null || fail "apt-get is not available; install these packages manually: ${missing[*]}"
  say "installing ${#missing[@]} packages"
  as_root apt-get update -qq
  local chosen=() pick
  for line in "${missing[@]}"; do
    IFS='|' read -ra names <<<"$line"
    pick=""
    for name in "${names[@]}"; do
      # A release may know a name that it cannot install.
      if [[ $(apt-cache policy "$name" 2>/dev/null) =~ Candidate:\ [^\(] ]]; then pick=$name; break; fi
    done
    [ -n "$pick" ] || fail "package $line is not available in this Debian release"
    chosen+=("$pick")
  done
  apt_install "${chosen[@]}"
  install_boost
}

# RUNLEVEL keeps services from starting, because each head starts its own Redis.
apt_install() {
  as_root env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "$@" >/dev/null
}

# Debian 12 has Boost with PFR only in a package that conflicts with the packages built for its default Boost, such as
# SciPy. The headers are therefore extracted from that package.
install_boost() {
  local own="${XDG_CACHE_HOME:-$HOME/.cache}/troupe/boost" usual fetched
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
  local own="${XDG_CACHE_HOME:-$HOME/.cache}/troupe/nanobind" requirement
  requirement=$(grep -o 'nanobind==[0-9.]*' pyproject.toml)
  [ ! -d "$own/${requirement/==/-}.dist-info" ] || return 0
  say "installing nanobind"
  rm -rf "$own.new"
  /usr/bin/python3 -m pip install --quiet --disable-pip-version-check --target "$own.new" "$requirement" || return 0
  rm -rf "$own"
  mv "$own.new" "$own"
}

# configure PRESET
configure() {
  say "configuring $1"
  cmake --preset "$1" >"/tmp/troupe-configure.$$" 2>&1 || { cat "/tmp/troupe-configure.$$" >&2; fail "CMake configuration failed"; }
  rm -f "/tmp/troupe-configure.$$"
}

# build PRESET TARGET…
build() {
  local preset=$1; shift
  [ -f "build/$preset/build.ninja" ] || configure "$preset"
  say "building $preset ($*)"
  cmake --build "build/$preset" -j "$jobs" --target "$@"
}
