# Sourced by tools/test after setup.sh: kube-apiserver, etcd and kubectl for the tests. Downloads and builds are cached.

# Uses the programs in the PATH, or conda-forge's if micromamba is installed, or otherwise Debian's.
install_kubernetes() {
  local kept=${XDG_CACHE_HOME:-$HOME/.cache}/troupe/kubernetes
  export PATH=$PATH:$kept/conda/bin:$kept/source
  if type kube-apiserver etcd kubectl >/dev/null 2>&1; then return; fi
  if command -v micromamba >/dev/null; then
    say "installing Kubernetes"
    micromamba create -q -y -p "$kept/conda" --override-channels -c conda-forge kubernetes-server kubernetes-client etcd
    return
  fi
  install_packages packages.kubernetes
  say "building kube-apiserver"
  mkdir -p "$kept/source"
  (cd "$kept/source"; fetch_kubernetes; build_kube_apiserver)
}

# Downloads the source package from the machine's APT sources, without changing the machine's package lists.
fetch_kubernetes() {
  local file apt=(apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o "Dir::Etc::sourceparts=$PWD/parts" -o "Dir::State::lists=$PWD/lists")
  rm -rf kubernetes-*/ reflect2
  mkdir -p parts lists/partial
  for file in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
    [ ! -f "$file" ] || sed -E 's/^Types: *deb *$/Types: deb-src/; s/^deb /deb-src /' "$file" >"parts/$(basename "$file")"
  done
  "${apt[@]}" update
  "${apt[@]}" source kubernetes
  [ -d kubernetes-1.20*/cmd/kube-apiserver ] ||
    fail "kube-apiserver can be built from source only on Debian 12: install micromamba, or add kube-apiserver to PATH"
  # The reflect2 that comes with it panics when it is built with Go 1.18 or later.
  apt-get -qq download golang-github-modern-go-reflect2-dev
  dpkg -x golang-github-modern-go-reflect2-dev_*.deb reflect2
  rm -r kubernetes-*/vendor/github.com/modern-go/reflect2
  cp -r reflect2/usr/share/gocode/src/github.com/modern-go/reflect2 kubernetes-*/vendor/github.com/modern-go/
}

# Builds in GOPATH mode, as Kubernetes's hack/lib/init.sh does, because Go 1.19 rejects the source as a module.
build_kube_apiserver() {
  local out=$PWD own=k8s.io/kubernetes directories part flags="-s -w"
  export GOPATH=$out/gopath GOCACHE=$out/gocache GOFLAGS="" GOPROXY=off GO111MODULE=off CGO_ENABLED=0
  mkdir -p gopath/src/k8s.io
  ln -sfn "$out"/kubernetes-*/ "gopath/src/$own"
  cd "gopath/src/$own"
  go build -o "$out/openapi-gen" "$own/vendor/k8s.io/kube-openapi/cmd/openapi-gen"
  directories=$(grep -rl --include='*.go' '+k8s:openapi-gen=' pkg staging/src/k8s.io | grep -vE '/(code-generator|sample-apiserver)/|_test.go' |
    xargs -n1 dirname | sort -u | sed "s#^staging/src/#vendor/#; s#^#$own/#" | paste -sd,)
  "$out/openapi-gen" --logtostderr -i "$directories" -p "$own/pkg/generated/openapi" -O zz_generated.openapi \
    -h hack/boilerplate/boilerplate.generatego.txt -r "$out/openapi.report"
  for part in {client-go/pkg,component-base}/version.{gitVersion=v1.20.2,gitMajor=1,gitMinor=20}; do
    flags+=" -X $own/vendor/k8s.io/$part"
  done
  go build -tags providerless -ldflags "$flags" -o "$out/kube-apiserver" "$own/cmd/kube-apiserver"
  rm -rf "$GOCACHE"
}
