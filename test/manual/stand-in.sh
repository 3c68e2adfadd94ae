#!/bin/bash
# Acts as the program under whose name it is called, for the machines of machines.ts. Each machine is a folder in $MACHINES.
set -eu

# Moves the system's paths and the port of the probes to those of $MACHINE. All files belong to the user of the test.
relocate() {
  sed -E "s#(^|[ \"'])/(etc|var|run)/#\1$MACHINE/\2/#g; s#127.0.0.1:2381#$(cat "$MACHINE/probes")#g; s# -[gou] quorate##g"
}

start() {
  [ ! -e "$MACHINE/pid" ] || return 0
  touch "$MACHINE/pid"
  (
    quorate --config-file "$MACHINE/etc/quorate.yaml" &
    echo $! >"$MACHINE/pid"
    wait $! || echo "exit code $?"
    rm "$MACHINE/pid"
  ) </dev/null >>"$MACHINE/log" 2>&1 &
  until [ -s "$MACHINE/pid" ] || [ ! -e "$MACHINE/pid" ]; do sleep 0.05; done
}

stop() {
  [ ! -e "$MACHINE/pid" ] || kill "$(cat "$MACHINE/pid")"
  while [ -e "$MACHINE/pid" ]; do sleep 0.05; done
}

await_readiness() {
  until curl --silent --fail "http://$(cat "$MACHINE/probes")/readyz" >/dev/null; do
    [ -e "$MACHINE/pid" ] && ((SECONDS < 180)) || { tail "$MACHINE/log" >&2; exit 1; }
    sleep 0.2
  done
}

case "${0##*/} $*" in
  ssh\ *)
    [ "$1" != -t ] || shift
    export MACHINE=$MACHINES/$1
    cd "$MACHINE/home"
    unset "${!ETCDCTL_@}"
    exec bash -c "$(relocate <<<"${*:2}")"
    ;;
  scp\ -r\ *)
    MACHINE=$MACHINES/${3%%:*}
    target=$MACHINE/home/${3#*:}
    cp -r "$2" "$target"
    # Real machines each have their own 127.0.0.1:2381.
    probes="s#^(listen-metrics-urls: http://)127[0-9.:]+\$#\1$(cat "$MACHINE/probes")#"
    [ ! -e "$2/quorate.yaml" ] || relocate <"$2/quorate.yaml" | sed -E "$probes" >"$target/quorate.yaml"
    ;;
  sudo\ *) exec "$@" ;;
  "systemctl enable --now --no-block quorate" | "systemctl start --no-block quorate") start ;;
  "systemctl start quorate") start; await_readiness ;;
  "systemctl restart quorate") stop; start; await_readiness ;;
  "systemctl stop quorate") stop ;;
  usermod\ * | mountpoint\ *) ;;
  *) echo "no stand-in for: ${0##*/} $*" >&2; exit 2 ;;
esac
