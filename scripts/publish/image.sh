#!/usr/bin/env bash
# Builds the image for the architecture of the Docker engine, and pushes it as PUBLISH_IMAGE:VERSION-ARCHITECTURE. The build runs
# the Node that it embeds, so each architecture needs its own machine. BASE_IMAGE replaces the base of the Dockerfile.
set -euo pipefail
# shellcheck source=scripts/publish/common.sh
. "$(dirname "$0")/common.sh"
. scripts/publish/targets.sh
. scripts/publish/oci.sh
need_image_target
log_in "${PUBLISH_IMAGE%%/*}" IMAGE_USERNAME IMAGE_PASSWORD docker login

image=$PUBLISH_IMAGE:$version-$(docker version --format '{{.Server.Arch}}')
if has_image "$image"; then
  say "$image is already published"
  exit 0
fi

# An attestation would turn the image into a list, which image-list.sh cannot put into another list.
BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker build --tag "$image" --build-arg "QUORATE_COMMIT=$commit" \
  ${BASE_IMAGE:+--build-arg "BASE_IMAGE=$BASE_IMAGE"} .

# A member that serves a write has loaded the native modules of this architecture.
container=$(docker run --detach --network=none --env=ALLOW_NONE_AUTHENTICATION=yes "$image")
trap 'docker rm --force --volumes "$container" >/dev/null; rm -rf "$work"' EXIT
docker exec "$container" quorate put greeting hello --dial-timeout=60s --command-timeout=60s || {
  docker logs "$container" >&2
  fail "a member in $image serves no write, so the image is not pushed. Its log is above."
}

docker push "$image" || fail "cannot push $image. Check that IMAGE_USERNAME may push there, and run this step again."
