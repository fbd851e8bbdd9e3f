#!/bin/sh
set -e
# Even a purge keeps the jobs and the backups.
if [ "$1" = purge ]; then rm -f /etc/fairlead/fairlead.yaml; fi
[ ! -d /run/systemd/system ] || systemctl daemon-reload
