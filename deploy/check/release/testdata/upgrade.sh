# shellcheck shell=sh source=/dev/null
# upgrade.sh deb|rpm: upgrades old.deb or old.rpm, as 0.8.0's manual installed it beside an external NATS. Nobody has edited its file.
. ./prelude.sh
format=$1
file=/etc/fairlead/fairlead.yaml

install_package() {
	case $format in
	deb) dpkg -i "$1" ;;
	rpm) rpm -U --nodeps --oldpackage --replacepkgs "$1" ;; # Debian has no rpm of systemd, and the versions can be equal
	esac
}

# This machine's disk is a tmpfs, on which a server that syncs looks like one that does not.
export FAIRLEAD_ALLOW_UNSYNCED=1
systemctl set-environment FAIRLEAD_ALLOW_UNSYNCED=1
systemd-run --unit=nats "$PWD/nats-server" -c "$PWD/nats.conf"
install_package "old.$format"
install -m 600 agent.creds /etc/fairlead/nats.creds
eventually fairlead setup --config $file
systemctl enable --now fairlead
fairlead wait
fairlead publish orders 'before the upgrade'
cp $file before.yaml
before=$(systemctl show fairlead --property=MainPID --value)

for _ in first second; do
	install_package fairlead[-_]*."$format"
	cmp before.yaml $file || fail "the upgrade has changed the file"
done
[ "$(systemctl show fairlead --property=MainPID --value)" != "$before" ] || fail "the old program goes on"
fairlead wait
fairlead pull orders --wait 1m --ack | grep 'before the upgrade' || fail "the job is gone"
# The one file there remembers which store NATS has.
[ -z "$(ls --ignore='fairlead.*.store' /var/lib/fairlead)" ] || fail "the agent has a store of its own"

# The agent still leaves the streams to "fairlead setup".
echo '  - {name: reports}' >>$file
systemctl reload fairlead
asks_for_setup() { fairlead status | grep 'fairlead setup'; }
eventually asks_for_setup
fairlead setup --config $file
eventually fairlead publish reports 'a job for the new queue'

case $format in
deb) dpkg --purge fairlead ;;
rpm)
	rpm -e fairlead
	grep reports $file.rpmsave || fail "the edited file is lost"
	;;
esac
systemctl stop nats
rm -r /etc/fairlead /var/lib/nats

# Without a trace of the external NATS, the same package brings its own.
if [ "$format" = rpm ]; then
	install_package fairlead-*.rpm
	systemctl start fairlead
	eventually fairlead publish default 'a job for the embedded server'
fi
