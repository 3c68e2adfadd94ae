#!/usr/bin/env bash
# Pushes the Helm chart as PUBLISH_CHART/quorate:VERSION. This copy of the chart installs PUBLISH_IMAGE by default.
set -euo pipefail
# shellcheck source=scripts/publish/common.sh
. "$(dirname "$0")/common.sh"
. scripts/publish/targets.sh
. scripts/publish/oci.sh
need_chart_target
place=${PUBLISH_CHART#oci://}
log_in "${place%%/*}" CHART_USERNAME CHART_PASSWORD helm registry login

chart=$PUBLISH_CHART/quorate
annotation=org.opencontainers.image.revision
if fetch "$chart:$version" helm show chart "$chart" --version "$version" >"$work/published.yaml"; then
  expect_this_commit "$chart:$version" "$(sed -n "s/^  $annotation: //p" "$work/published.yaml")"
  say "$chart:$version is already published"
  exit 0
fi

copy=$work/quorate
cp -R packaging/helm/quorate "$copy"
sed -i -e "s|^  repository: \"\"$|  repository: \"$PUBLISH_IMAGE\"|" -e '/^  # Required: where you have pushed/d' "$copy/values.yaml"
printf 'annotations:\n  %s: "%s"\n' "$annotation" "$commit" >>"$copy/Chart.yaml"
helm package "$copy" --destination "$work"

file=$work/quorate-$version.tgz
helm template quorate "$file" --set insecure=true >"$work/rendered.yaml" && grep -qF "image: \"$PUBLISH_IMAGE:$version\"" "$work/rendered.yaml" ||
  fail "the packed chart does not install $PUBLISH_IMAGE:$version. Adapt scripts/publish/chart.sh to the chart's values.yaml."
helm push "$file" "$PUBLISH_CHART" || fail "cannot push $chart. Check that CHART_USERNAME may push there, and run this step again."
