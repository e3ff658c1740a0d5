#!/usr/bin/env bash
# Writes the files that testdata/COMMIT lacks, by running this package's tests in the sources of a released commit.
set -euo pipefail

commit=$(git rev-parse --verify "${1:?usage: write.sh COMMIT}^{commit}")
package=$(cd "$(dirname "$0")" && pwd)
fixtures=$package/testdata/${commit:0:8}

source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT

git -C "$package/../../.." archive "$commit" | tar -x -C "$source"
rm -rf "$source/test/scenario/stored"
mkdir -p "$source/test/scenario/stored" "$source/fixtures" "$fixtures"
cp "$package"/*.go "$source/test/scenario/stored"
# Before 0.6.0, the packages of internal/ were not grouped.
[ -d "$source/internal/testkit" ] || sed -i.grouped -E 's,/internal/(base|testkit)/,/internal/,' "$source"/test/scenario/stored/*.go

go -C "$source" test -count=1 -run '^TestCurrentFilesOpen$' ./test/scenario/stored -args -keep "$source/fixtures"

for file in "$source"/fixtures/*; do
  [ -e "$fixtures/${file##*/}" ] || mv "$file" "$fixtures" # fixtures never change
done
