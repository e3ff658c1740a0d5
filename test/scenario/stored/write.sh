#!/usr/bin/env bash
# Writes the files that testdata/COMMIT lacks, by running this package's tests in the sources of a released commit.
# The commit is the latest release. PostgreSQL's server programs must be installed.
set -euo pipefail

commit=$(git rev-parse --verify "${1:?usage: write.sh COMMIT}^{commit}")
package=$(cd "$(dirname "$0")" && pwd)
root=$package/../../..
fixtures=$package/testdata/${commit:0:8}

source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT

git -C "$root" archive "$commit" | tar -x -C "$source"
rm -rf "$source/test/scenario/stored"
mkdir -p "$source/test/scenario/stored" "$source/fixtures" "$fixtures"
cp "$package"/*.go "$source/test/scenario/stored"
rm "$source/test/scenario/stored/released_test.go"

go -C "$source" test -tags postgres,scenarios -count=1 -run Current ./test/scenario/stored -args -keep "$source/fixtures"
git -C "$root" archive -o "$source/fixtures/locks.zip" "$commit" 'examples/donation/*state.lock' examples/donation/testdata

for file in "$source"/fixtures/*; do
  [ -e "$fixtures/${file##*/}" ] || mv "$file" "$fixtures" # fixtures never change
done
