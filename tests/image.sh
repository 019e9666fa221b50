#!/bin/sh
# `make image`: build the Dockerfile with buildah, and use the server in it: image.sh PYTHON.  It needs root.
# A Debian from debootstrap with conda-forge's Python stands in for the base image, so that neither a registry nor a
# daemon is needed.
set -eu
folder=$PWD/build/image
base=$folder/base
python=$folder/python
certificates=/etc/ssl/certs/ca-certificates.crt
buildah="buildah --storage-driver vfs --root $folder/storage --runroot $folder/run"
export BUILDAH_ISOLATION=chroot
mkdir -p "$folder"
trap 'rm -rf "$folder/storage" "$folder/run"' EXIT

if [ ! -d "$base" ]; then
    rm -rf "$base.new"
    debootstrap --variant=minbase --include=ca-certificates bookworm "$base.new" >"$folder/debootstrap.log"
    rm "$base.new"/var/cache/apt/archives/*.deb
    mv "$base.new" "$base"
fi
[ -x "$python/bin/python" ] || "$1" tests/latest_python.py "$python"
container=$($buildah from scratch)
$buildah add -q "$container" "$base" /
$buildah add -q "$container" "$python" "$python"
$buildah add -q "$container" $certificates $certificates
$buildah config --env PIP_CERT=$certificates --env PATH="$python"/bin:/usr/local/bin:/usr/sbin:/usr/bin "$container"
$buildah commit -q --rm "$container" "$(sed -n 's/^FROM \([^ ]*\)$/\1/p' Dockerfile)"

$buildah build --pull-never --format docker -t miniredis . >"$folder/build.log" 2>&1 || {
    tail -n 40 "$folder/build.log"
    exit 1
}
container=$($buildah from --pull-never miniredis)
port=$(PYTHONPATH=tests "$1" -c 'from oracle.servers import free_port; print(free_port())')
ask() { redis-cli -p "$port" "$@"; }
for start in 1 2; do
    timeout 120 $buildah run "$container" docker-entrypoint.sh --bind 127.0.0.1 --port "$port" &
    until [ "$(ask ping 2>&1)" = PONG ]; do
        kill -0 $!
        sleep 0.2
    done
    found="$(ask incr starts) $(ask info server | grep -c miniredis_build:compiled)"
    found="$found $(ask config get protected-mode | tail -n 1)"
    ask shutdown
    wait $!
    [ "$found" = "$start 1 yes" ]
done
[ "$($buildah run "$container" stat -c %U appendonlydir)" = miniredis ]
echo "the image serves, and keeps its data"
