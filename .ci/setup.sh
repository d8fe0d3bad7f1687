# The scripts in this directory source this file. It installs the optional programs that some tests
# need, so that these tests are not skipped. It requires Debian, Go, a C compiler, make, git and
# micromamba. With CI=true, a skipped test is a failure, unless the test needs a newer Kubernetes
# than conda-forge provides.
export CI=true DEBIAN_FRONTEND=noninteractive

conda=${XDG_CACHE_HOME:-$HOME/.cache}/steadwatch/conda
export PATH=$conda/bin:$PATH

if ! hash prometheus promtool chromium crun umoci containerd 2>/dev/null; then
  packages=(prometheus chromium crun umoci)
  hash containerd 2>/dev/null || packages+=(containerd) # Debian's package would replace the one that Docker installs
  sudo=()
  [ "$(id -u)" -eq 0 ] || sudo=(sudo -n)
  "${sudo[@]}" apt-get -q update
  "${sudo[@]}" apt-get -q -o DPkg::Lock::Timeout=120 install -y --no-install-recommends "${packages[@]}"
fi
if ! hash traefik actionlint ko helm 2>/dev/null; then
  micromamba create -y -q -p "$conda" --override-channels -c conda-forge traefik=3 actionlint ko kubernetes-helm=4
fi
if ! hash valkey-server valkey-cli 2>/dev/null; then # the first environment may already exist without it
  micromamba create -y -q -p "$conda-valkey" --override-channels -c conda-forge valkey-server
  mkdir -p "$conda/bin"
  ln -sf "$conda-valkey/bin/valkey-server" "$conda-valkey/bin/valkey-cli" "$conda/bin/"
fi
if ! hash helm3 2>/dev/null; then # an environment can hold only one version of a package
  micromamba create -y -q -p "$conda-helm3" --override-channels -c conda-forge kubernetes-helm=3
  mkdir -p "$conda/bin"
  ln -sf "$conda-helm3/bin/helm" "$conda/bin/helm3"
fi
