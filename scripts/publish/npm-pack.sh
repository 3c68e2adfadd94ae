#!/usr/bin/env bash
# Packs quorate and quorate-client for npm-publish.sh. It is a step of its own, so that the build runs without the right to publish.
# usage: scripts/publish/npm-pack.sh DIRECTORY
set -euo pipefail
destination=$(realpath -m "${1:?usage: $0 DIRECTORY}")
# shellcheck source=scripts/publish/common.sh
. "$(dirname "$0")/common.sh"
. scripts/publish/targets.sh
need_npm_names
need GITHUB_SERVER_URL "the URL of the forge"
need GITHUB_REPOSITORY "the repository, as OWNER/NAME"

npm pack --loglevel=warn --pack-destination "$work"
node scripts/pack-client.mjs "$work"

# repack PACKAGE NAME: gives a packed file its published name. The file itself keeps its name.
# The registry accepts provenance only if `repository` names the repository of the workflow. The fields are set after the
# build, because a changed package.json would mark the build as dirty.
repack() {
  local folder=$work/$1 file=$1-$version.tgz
  mkdir "$folder"
  tar -xzpf "$work/$file" --no-same-owner -C "$folder"
  npm pkg set --prefix "$folder/package" "name=$2" "gitHead=$commit" \
    repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
  tar -tzf "$work/$file" | tar -czf "$destination/$file" --owner=0 --group=0 --numeric-owner -C "$folder" --files-from=-
  say "packed $2 as $destination/$file"
}

mkdir -p "$destination"
repack quorate "$npm_name"
repack quorate-client "$npm_client_name"
