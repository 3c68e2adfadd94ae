#!/usr/bin/env bash
# Packs quorate and quorate-client for npm-publish.sh. It is a step of its own, so that the build runs without the right to publish.
# usage: scripts/publish/npm-pack.sh DIRECTORY
set -euo pipefail
destination=$(realpath -m "${1:?usage: $0 DIRECTORY}")
# shellcheck source=scripts/publish/common.sh
. "$(dirname "$0")/common.sh"
need GITHUB_SERVER_URL "the URL of the forge"
need GITHUB_REPOSITORY "the repository, as OWNER/NAME"

npm pack --loglevel=warn --pack-destination "$work"
node scripts/pack-client.mjs "$work"

# The registry accepts provenance only if `repository` names the repository of the workflow. The fields are added after the
# build, because a changed package.json would mark the build as dirty.
mkdir -p "$destination"
for name in quorate quorate-client; do
  file=$name-$version.tgz
  mkdir "$work/$name"
  tar -xzpf "$work/$file" --no-same-owner -C "$work/$name"
  npm pkg set --prefix "$work/$name/package" "gitHead=$commit" \
    repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
  tar -tzf "$work/$file" | tar -czf "$destination/$file" --owner=0 --group=0 --numeric-owner -C "$work/$name" --files-from=-
  say "packed $destination/$file"
done
