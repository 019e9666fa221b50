#!/bin/sh
# What stands behind the image's name in `docker run` is for the server: directives, or a configuration file and then
# directives; `miniredis-server` or `redis-server` may stand before them. Any other program is run as it is.
# The image also has this script under the names of Redis's programs, for `sh -c` and for Kubernetes's `command`.
set -eu
case "${0##*/}" in
*-server | *-sentinel) set -- "${0##*/}" "$@" ;;
esac
case "${1-}" in
miniredis-server | redis-server | valkey-server) shift ;;
redis-sentinel | valkey-sentinel)
    shift
    exec miniredis-sentinel "$@"
    ;;
"" | -* | *.conf) ;;
*) exec "$@" ;;
esac
# A template leaves an empty word where it has no configuration file.
if [ $# -gt 0 ] && [ -z "$1" ]; then
    shift
fi
exec miniredis-server "$@"
