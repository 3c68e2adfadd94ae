#!/usr/bin/env bash
# Checks the tag and the owner's variables before anything is published. Contacts no registry.
set -euo pipefail
# shellcheck source=scripts/publish/common.sh
. "$(dirname "$0")/common.sh"
. scripts/publish/targets.sh

[ -z "${PUBLISH_NPM-}" ] || need_npm_target
[ -z "${PUBLISH_NPM-}" ] || need_npm_names
[ -z "${PUBLISH_IMAGE-}" ] || need_image_target
[ -z "${PUBLISH_CHART-}" ] || need_chart_target
[[ ${PUBLISH_SITE-} =~ ^(true|false)?$ ]] || fail "PUBLISH_SITE is \"$PUBLISH_SITE\". Set it to true or false."

say "version $version, commit $commit"
for name in PUBLISH_NPM PUBLISH_IMAGE PUBLISH_CHART PUBLISH_SITE; do
  say "$name: ${!name:-off}"
done
