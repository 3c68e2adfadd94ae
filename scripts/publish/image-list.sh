#!/usr/bin/env bash
# Joins the images that image.sh has pushed on amd64 and arm64 into the manifest list PUBLISH_IMAGE:VERSION.
set -euo pipefail
# shellcheck source=scripts/publish/common.sh
. "$(dirname "$0")/common.sh"
. scripts/publish/targets.sh
. scripts/publish/oci.sh
need_image_target
log_in "${PUBLISH_IMAGE%%/*}" IMAGE_USERNAME IMAGE_PASSWORD docker login

list=$PUBLISH_IMAGE:$version
if has_image "$list"; then
  say "$list is already published"
  exit 0
fi

images=()
for architecture in amd64 arm64; do
  image=$list-$architecture
  has_image "$image" --platform "linux/$architecture" ||
    fail "the registry does not have $image. Run scripts/publish/image.sh on an $architecture machine first."
  images+=("$image")
done

docker manifest create "$list" "${images[@]}"
docker manifest push "$list" || fail "cannot push $list. Check that IMAGE_USERNAME may push there, and run this step again."
