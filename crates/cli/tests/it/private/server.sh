#!/bin/sh
# Passes for chronik-server until it is started. Then it prints a setting and a secret of its own, and ends.
case "$*" in
  *--help*) printf 'Commands:\n  start  Start\n\nOptions:\n  -c, --config <CONFIG>\n  --bind <BIND>\n' ;;
  --version) echo 'chronik-server 2.10.4' ;;
  *) echo "ERROR $LICENCE hush$$" >&2 && exit 1 ;;
esac
