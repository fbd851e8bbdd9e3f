# Run by systemd as root, beside the package.
. ./prelude.sh

dpkg -i fairlead_*.deb
id fairlead || fail "there is no user"
fairlead --version
is ActiveState inactive "a package that was just installed"

fairlead init --embedded --config init.yaml
cmp init.yaml /etc/fairlead/fairlead.yaml || fail "the file is not that of init"

echo 'queues: 17' >/etc/fairlead/fairlead.yaml
! systemctl start fairlead || fail "it starts with a wrong file"
is ActiveState failed "the file is wrong"
is ExecMainStatus 78 "the file is wrong"
is NRestarts 0 "a wrong file does not get right by trying again"

sed 's/- default/- orders/' init.yaml >/etc/fairlead/fairlead.yaml
systemctl start fairlead || fail "it does not start"
fairlead wait
runuser -u fairlead -- fairlead publish orders 'an order' || fail "it does not take a message"
! runuser -u nobody -g fairlead -- ls /var/lib/fairlead || fail "an app can read the store"

systemctl stop fairlead
refused fairlead run --config /etc/fairlead/fairlead.yaml -- true
chown -R root:root /var/lib/fairlead/jetstream
refused systemctl start fairlead
eventually sh -c "journalctl -u fairlead | grep 'chown -R fairlead /var/lib/fairlead'"
chown -R fairlead /var/lib/fairlead
eventually sh -c "fairlead peek orders | grep 'an order'"

cp /etc/fairlead/fairlead.yaml right.yaml
echo 'queues: 17' >/etc/fairlead/fairlead.yaml
! systemctl reload fairlead || fail "the reload of a wrong file succeeds"
is ActiveState active "after a reload that failed"
cp right.yaml /etc/fairlead/fairlead.yaml

for day in 1 2 3 4 5 6 7; do install -d -o fairlead /var/backups/fairlead "/var/backups/fairlead/2020-01-0${day}T030000Z"; done
mkdir /var/backups/fairlead/2020-mine
systemctl start fairlead-backup || fail "the backup fails"
kept=$(cd /var/backups/fairlead && echo *)
newest=$(readlink /var/backups/fairlead/latest)
[ "$kept" = "$(printf '2020-01-0%sT030000Z ' 2 3 4 5 6 7)2020-mine $newest latest" ] || fail "the backups are $kept"
echo 'queues: 17' >/etc/fairlead/fairlead.yaml
! systemctl start fairlead-backup || fail "a backup that failed is not reported"
[ "$(cd /var/backups/fairlead && echo *)" = "$kept" ] || fail "a backup that failed has displaced another"
cp right.yaml /etc/fairlead/fairlead.yaml
systemctl enable --now fairlead-backup.timer
before=$(systemctl show fairlead --property=MainPID --value)

dpkg -i fairlead_*.deb
is ActiveState active "after an upgrade"
[ "$(systemctl show fairlead --property=MainPID --value)" != "$before" ] || fail "the old program goes on after an upgrade"
cmp right.yaml /etc/fairlead/fairlead.yaml || fail "an upgrade has written over the file"

dpkg --remove fairlead
is ActiveState inactive "after it was removed"
! systemctl is-active fairlead-backup.timer || fail "the timer goes on after it was removed"
[ ! -e /usr/bin/fairlead ] && [ ! -e /usr/lib/systemd/system/fairlead.service ] || fail "the program is still there"
[ -e /etc/fairlead/fairlead.yaml ] || fail "the file is gone before a purge"
dpkg --purge fairlead
[ ! -e /etc/fairlead/fairlead.yaml ] || fail "a purge leaves the file"
[ -d /var/lib/fairlead/jetstream ] || fail "a purge deletes the jobs"

mkdir -p /etc/fairlead
: >/etc/fairlead/nats.creds
dpkg -i fairlead_*.deb
[ ! -e /etc/fairlead/fairlead.yaml ] || fail "a host with credentials for NATS gets an embedded server"
