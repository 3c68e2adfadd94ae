#!/bin/sh
# Prints the commit of the clone in the current folder, or nothing. It is for the build of the image, which has no git, and of
# .git only the files that .dockerignore names.
[ -f .git/HEAD ] || exit 0
read -r first ref <.git/HEAD
if [ "$first" != ref: ]; then
  echo "$first"
elif [ -f ".git/$ref" ]; then
  cat ".git/$ref"
elif [ -f .git/packed-refs ]; then
  while read -r commit name; do
    [ "$name" != "$ref" ] || echo "$commit"
  done <.git/packed-refs
fi
