# shellcheck shell=bash
# Checks of the variables that name where to publish. No registry has a default. Source this file after common.sh.

# Docker sends a name without a host to its default registry. Only a first part with a dot or a port is a host.
host_pattern='[a-z0-9-]+((\.[a-z0-9-]+)+(:[0-9]+)?|:[0-9]+)'
path_pattern='(/[a-z0-9][a-z0-9._-]*)'

# need_target NAME PATTERN FORM
need_target() {
  need "$1" "$3"
  [[ ${!1} =~ ^$2$ ]] || fail "$1 is \"${!1}\". Set it to $3."
}

# Sets `npm_name` and `npm_client_name`, under which the two packages are published.
need_npm_names() {
  local pattern='(@[a-z0-9][a-z0-9._-]*/)?[a-z0-9][a-z0-9._-]*' form="the name of a package, as NAME or @SCOPE/NAME in lower case"
  [ -z "${NPM_NAME-}" ] || need_target NPM_NAME "$pattern" "$form"
  [ -z "${NPM_CLIENT_NAME-}" ] || need_target NPM_CLIENT_NAME "$pattern" "$form"
  npm_name=${NPM_NAME:-quorate}
  npm_client_name=${NPM_CLIENT_NAME:-quorate-client}
  [ "$npm_name" != "$npm_client_name" ] || fail "both packages would be $npm_name. Change NPM_NAME or NPM_CLIENT_NAME."
}

need_npm_target() {
  need_target PUBLISH_NPM '(https://[^/@ ]+|http://127\.0\.0\.1:[0-9]+)(/[^ ]*)?' "the URL of a registry, as https://HOST/"
  [[ ${NPM_PROVENANCE-} =~ ^(true|false)?$ ]] || fail "NPM_PROVENANCE is \"$NPM_PROVENANCE\". Set it to true or false."
}

need_image_target() {
  need_target PUBLISH_IMAGE "$host_pattern$path_pattern+" "the name of the image, as HOST/PATH in lower case and without a tag"
}

need_chart_target() {
  need_target PUBLISH_CHART "oci://$host_pattern$path_pattern*" "the place for charts, as oci://HOST/PATH in lower case"
  need PUBLISH_IMAGE "the name of the image, which the chart installs"
  need_image_target
  [ "$PUBLISH_CHART/quorate" != "oci://$PUBLISH_IMAGE" ] ||
    fail "the chart and the image would both be $PUBLISH_IMAGE. Set PUBLISH_CHART to another path, such as $PUBLISH_CHART/charts."
}
