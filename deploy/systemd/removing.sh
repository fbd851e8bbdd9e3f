#!/bin/sh
# Before a package is removed (dpkg says remove, rpm 0) or upgraded.
set -e
case "$1" in
remove | 0) [ ! -d /run/systemd/system ] || systemctl disable --now fairlead-backup.timer fairlead.service ;;
esac
# rpm deletes the configuration, and does not save a file that the package does not contain.
file=/etc/fairlead/fairlead.yaml
if [ "$1" = 0 ] && [ -e $file ]; then cp -p $file $file.rpmsave; fi
