#!/usr/bin/env bash
# Runs a command with a Kubernetes of one node, which has services, DNS and volumes, but enforces no NetworkPolicy. Both run in new
# namespaces without a route to other networks, and all processes end with the command.
# The command gets QUORATE_KUBECONFIG and QUORATE_LOAD_IMAGES. With the latter it must load SANDBOX-IMAGE, whose command only sleeps.
# Needs root, cgroups of version 1, and the tool "kubernetes" of scripts/install/tools.ts.
# usage: scripts/with-kubernetes.sh SANDBOX-IMAGE COMMAND...
set -euo pipefail
fail() { echo "with-kubernetes: $*" >&2; exit 1; }
NODE=10.200.0.1 PODS=10.201.0.0/16 SERVICES=10.202.0.0/24 VOLUMES=40

# Prints the controllers and the path of each cgroup of version 1 that this process is in.
own_cgroups() { awk -F: '$2 != "" { print $2, $3 }' /proc/self/cgroup; }

clean_up() {
  # unshare ignores SIGTERM. Its end kills process 1 of the namespace, and so all others.
  [ -z "$child" ] || kill -KILL "$child"
  for group in "${groups[@]}"; do
    for _ in $(seq 50); do
      find "$group" -depth -type d -delete 2>/dev/null && continue 2
      sleep 0.2
    done
    echo "with-kubernetes: cannot remove $group" >&2
  done
  rm -rf --one-file-system "$work"
}

# The new cgroups are below those of the caller, whose limits therefore apply to the pods.
run_in_namespaces() {
  [ $# -ge 2 ] || fail "usage: scripts/with-kubernetes.sh SANDBOX-IMAGE COMMAND..."
  work=$(mktemp -d) groups=() child=
  trap clean_up EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM
  while read -r controllers path; do
    parent=/sys/fs/cgroup/${controllers#name=}$path
    mkdir "$parent/quorate-$$"
    groups+=("$parent/quorate-$$")
    [ "$controllers" != cpuset ] || cp "$parent"/cpuset.{cpus,mems} "$parent/quorate-$$"
  done < <(own_cgroups)
  (
    for group in "${groups[@]}"; do echo 0 >"$group/cgroup.procs"; done
    exec unshare --cgroup --ipc --mount-proc --net --pid --uts --kill-child "$0" --inside "$work" "$@"
  ) <&0 &
  child=$! status=0
  wait "$child" || status=$?
  child=
  exit "$status"
}

hide_machine() {
  hostname node
  for folder in /run /var/lib /var/log; do
    mkdir -p ".$folder"
    mount --bind ".$folder" "$folder"
  done
  umount --recursive /sys/fs/cgroup
  mount -t tmpfs cgroups /sys/fs/cgroup
  own_cgroups | while read -r controllers _; do
    mount --mkdir -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done
  # The kubelet writes these settings, which no namespace isolates.
  for setting in /proc/sys/{vm/{overcommit_memory,panic_on_oom},kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}}; do
    install -D "$setting" ".$setting"
    mount --bind ".$setting" "$setting"
  done
  mount --make-rshared /
}

# The node routes between its pods. Packets for the address of a deleted pod end in a bridge without ports.
make_network() {
  unset {http,https}_proxy {HTTP,HTTPS}_PROXY
  ip -batch - <<END
link set lo up
link add node up type bridge
address add $NODE/32 dev node
route add $PODS dev node
route add $SERVICES dev node
END
  mkdir cni
  cat >cni/pods.conflist <<END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [
  { "type": "ptp", "ipam": { "type": "host-local", "subnet": "$PODS", "routes": [{ "dst": "0.0.0.0/0" }] } }
] }
END
}

start() { "$@" >"/var/log/$1.log" 2>&1 & }
admin() { kubectl --kubeconfig "$QUORATE_KUBECONFIG" "$@"; }

await() {
  local deadline=$((SECONDS + 240))
  until "$@" >/var/log/await.log 2>&1; do
    [ $SECONDS -lt $deadline ] || { tail -n 5 /var/log/*.log >&2; fail "this still fails after four minutes: $*"; }
    sleep 1
  done
}

start_control_plane() {
  local token
  token=$(openssl rand -hex 24)
  echo "$token,admin,admin,system:masters" >users.csv
  openssl ecparam -name prime256v1 -genkey -noout -out accounts.key
  cat >kubeconfig <<END
apiVersion: v1
kind: Config
clusters: [{ name: test, cluster: { server: "https://$NODE:6443", certificate-authority: $PWD/apiserver.crt } }]
users: [{ name: admin, user: { token: "$token" } }]
contexts: [{ name: test, context: { cluster: test, user: admin } }]
current-context: test
END
  start etcd --unsafe-no-fsync
  start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$NODE --service-cluster-ip-range=$SERVICES \
    --cert-dir=. --token-auth-file=users.csv --authorization-mode=RBAC --kubelet-preferred-address-types=InternalIP \
    --service-account-{key,signing-key}-file=accounts.key --service-account-issuer=https://kubernetes.default.svc
  await admin get --raw=/readyz
  local common=(--kubeconfig=kubeconfig --leader-elect=false --secure-port=0)
  start kube-controller-manager "${common[@]}" --flex-volume-plugin-dir=/var/lib/plugins
  start kube-scheduler "${common[@]}"
}

start_node() {
  cat >containerd.toml <<END
version = 2
[plugins."io.containerd.internal.v1.opt"]
path = "/var/lib/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { conf_dir = "$PWD/cni", bin_dir = "$CNI_PATH" }
END
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true } }
authorization: { mode: AlwaysAllow }
clusterDomain: cluster.local
clusterDNS: [$NODE]
resolvConf: ""
volumePluginDir: /var/lib/plugins
# The memory and the disk are shared with the rest of the machine.
failSwapOn: false
oomScoreAdj: 0
evictionHard: { nodefs.available: 0% }
imageGCHighThresholdPercent: 100
END
  # As in most clusters, a cache keeps the former address of a pod for some seconds.
  cat >Corefile <<END
. {
  bind $NODE
  cache
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $QUORATE_KUBECONFIG test
  }
}
END
  start containerd --config=containerd.toml
  await ctr version
  start kubelet --kubeconfig=kubeconfig --config=kubelet.yaml --node-ip=$NODE
  # The size of the conntrack table is a setting of the whole machine, and 0 leaves it alone.
  start kube-proxy --kubeconfig=kubeconfig --proxy-mode=nftables --conntrack-max-per-core=0 --oom-score-adj=0
  start coredns
  await admin wait --for=condition=Ready node/node
}

make_volumes() {
  for volume in $(seq -f volume-%g $VOLUMES); do
    mkdir "$volume"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: $volume }
spec:
  local: { path: $PWD/$volume }
  accessModes: [ReadWriteOnce]
  capacity: { storage: 8Gi }
  nodeAffinity:
    required:
      nodeSelectorTerms: [matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [node] }]]
END
  done | admin create --filename=- >/dev/null
}

[ "${1-}" = --inside ] && [ $$ = 1 ] || run_in_namespaces "$@"
export QUORATE_KUBECONFIG=$2/kubeconfig QUORATE_LOAD_IMAGES="ctr --namespace k8s.io images import" KUBECACHEDIR=$2/cache
pushd "$2" >/dev/null
hide_machine
make_network
start_control_plane
start_node "$3"
make_volumes
popd >/dev/null
"${@:4}"
