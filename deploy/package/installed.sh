#!/bin/sh
# Debian calls this with "configure" and the version before, if there was one; RPM with the number of versions installed.
set -e
if command -v systemd-sysusers >/dev/null; then
  systemd-sysusers /usr/lib/sysusers.d/quorumkv.conf
elif ! id quorumkv >/dev/null 2>&1; then
  useradd --system --user-group --home-dir /var/lib/quorumkv --shell /usr/sbin/nologin quorumkv
fi
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
# The package does not start the service, because the first start bootstraps the cluster from the configuration. It does not restart the
# service either, because a rolling upgrade restarts one member at a time.
case "$1:$2" in
configure: | 1:) echo "quorumkv: edit /etc/quorumkv/config.yaml, then run: systemctl enable --now quorumkv" ;;
*) echo "quorumkv: restart one member at a time, while all others are healthy: systemctl restart quorumkv" ;;
esac
