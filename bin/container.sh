#!/bin/sh
# The entry point of the image: runs a member, as `docker run IMAGE --flags` or, like etcd's image, `docker run IMAGE etcd
# --flags`. Another command runs as it is.
case ${1-} in '' | -* | restore | import | adopt | inspect | status | hashkv | defrag | heal | certs | archive | recover | force-new-cluster | set-voters) set -- quorate "$@" ;; esac

# set_default FLAG VARIABLE VALUE WORD...: sets the variable unless a word of the command is that flag. etcd's flags and
# variables exclude each other, so the image itself cannot set them.
set_default() {
  flag=$1 variable=$2 value=$3
  shift 4
  for word; do
    case $word in "-$flag" | "--$flag" | "-$flag="* | "--$flag="* | -config-file* | --config-file*) return ;; esac
  done
  eval "[ -n \"\${$variable-}\" ] || export $variable=\$value"
}

case ${1##*/} in quorate | etcd)
  if [ -z "${ETCD_CONFIG_FILE-}" ]; then
    # The member prefers a volume that was mounted for another image of etcd (src/server/config/image-volumes.ts).
    set_default data-dir QUORATE_DEFAULT_DATA_DIR /data "$@"
    given=${ETCD_LISTEN_CLIENT_URLS-}
    set_default listen-client-urls ETCD_LISTEN_CLIENT_URLS http://0.0.0.0:2379 "$@"
    # With this default, a member bootstraps no cluster without a password (src/server/config/protection.ts).
    [ "$given" = "${ETCD_LISTEN_CLIENT_URLS-}" ] || export QUORATE_LISTENS_BY_DEFAULT=true
    set_default advertise-client-urls ETCD_ADVERTISE_CLIENT_URLS http://127.0.0.1:2379 "$@"
    # A member without peers listens only on the loopback address (src/server/config/image-peer-port.ts).
    set_default listen-peer-urls QUORATE_DEFAULT_LISTEN_PEER_URLS http://0.0.0.0:2380 "$@"
  fi
  ;;
esac
exec "$@"
