#!/bin/sh
# Debian calls this with "remove", and "upgrade" before a new version; RPM with the number of versions that stay.
set -e
case "$1" in
remove | 0)
  if [ -d /run/systemd/system ]; then
    systemctl disable --now quorumkv
    for unit in quorumkv-backup.service quorumkv-snapshot.timer; do
      [ -e "/etc/systemd/system/$unit" ] || systemctl disable --now "$unit" # a unit in /etc is not the package's
    done
  fi
  ;;
esac
