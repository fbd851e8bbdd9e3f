#!/bin/sh
# After a .deb or .rpm was installed or upgraded. An agent that runs goes on with the new program, and drains before; a new one is
# started by hand: systemctl enable --now fairlead
set -e
systemd-sysusers fairlead.conf
# The package does not contain the configuration. dpkg and rpm would replace a file that nobody has edited, and could so move an
# installation from its NATS to an empty server. On a first installation, dpkg names no earlier version, and rpm counts 1.
file=/etc/fairlead/fairlead.yaml
case "$1:${2:-}" in
configure: | 1:)
	if [ -e $file ] || [ -L $file ]; then
		echo "keeping $file"
	elif [ -e /etc/fairlead/nats.creds ]; then
		echo "this host has credentials for an external NATS, so $file is yours to write: start with fairlead init"
	else
		(umask 022 && /usr/bin/fairlead init --embedded --config $file >/dev/null)
	fi
	;;
esac
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	systemctl try-restart fairlead.service || true
fi
