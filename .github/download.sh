#!/usr/bin/env bash
# download.sh RELEASES REF ROOT: puts the program of a release into ROOT/bin, and prints the outputs of the Action's step.
set -euo pipefail
releases=$1 ref=$2 root=$3
echo "root=$root"

system=$(uname -m)-$(uname -s)
case $system in
  arm64-Darwin) system=aarch64-macos ;;
  *) system=$(tr '[:upper:]' '[:lower:]' <<< "$system") ;;
esac
name=perjury-${ref#v}-$system

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
fetch() { curl --fail --silent --show-error --location --retry 3 --remote-name "$releases/$ref/$1"; }
if [[ $ref != v[0-9]* ]] || ! fetch "$name.tar.gz"; then
  echo "No release has a program for $system at '$ref', so it is built." >&2
  echo found=false
  exit
fi
fetch SHA256SUMS
grep -F "$name.tar.gz" SHA256SUMS | shasum -a 256 --check >&2
tar -xzf "$name.tar.gz"
if ! "$name/perjury" --version >&2; then
  echo "The release does not run on this system, so it is built." >&2
  echo found=false
  exit
fi
mkdir -p "$root/bin"
mv "$name/perjury" "$root/bin/"
echo found=true
