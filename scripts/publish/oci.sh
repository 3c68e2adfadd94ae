# shellcheck shell=bash
# Access to the registries of images and charts. Source this file after common.sh.
# shellcheck disable=SC2154 # common.sh sets `work`.

# log_in HOST USERNAME_VARIABLE PASSWORD_VARIABLE COMMAND...: from now on, Docker and Helm know only this login. It ends with the script.
log_in() {
  local host=$1 username=$2 password=$3
  shift 3
  need "$username" "a user who may push to $host"
  need "$password" "the password or token of that user"
  export DOCKER_CONFIG=$work/login HELM_REGISTRY_CONFIG=$work/login/config.json
  mkdir "$DOCKER_CONFIG"
  # With an empty file, both programs would keep the password in the keychain of the machine.
  printf '{"auths": {"%s": {}}}\n' "$host" >"$DOCKER_CONFIG/config.json"
  printf '%s' "${!password}" | "$@" "$host" --username "${!username}" --password-stdin >&2 ||
    fail "cannot log in to $host. Check $username and $password."
}

# fetch NAME COMMAND...: runs a command that reads NAME from its registry. Returns 1 if the registry does not have NAME. Any other
# error ends the script, because it does not show that NAME is free.
fetch() {
  local name=$1
  shift
  "$@" 2>"$work/error" && return 0
  grep -qiE '(manifest|name) unknown|not found|repository does not exist' "$work/error" && return 1
  cat "$work/error" >&2
  fail "cannot find out whether the registry has $name. Check that its repository exists and that the login may read it, and run this step again."
}

# has_image NAME [OPTION...]: pulls the image. Returns 1 if the registry does not have it, and fails if it is from another commit.
has_image() {
  fetch "$1" docker pull --quiet "$@" || return 1
  expect_this_commit "$1" "$(docker image inspect --format '{{index .Config.Labels "org.opencontainers.image.revision"}}' "$1")"
}
