# shellcheck shell=sh source=/dev/null
# upgrade_embedded.sh PACKAGE: upgrades an earlier release's package, which has its own server. A second upgrade meets a running job.
. ./prelude.sh

dpkg -i "$1"
systemctl enable --now fairlead
fairlead wait
fairlead publish default --id waiting 'before the upgrade'
fairlead publish default --id delayed --delay 1h 'after the upgrade'
cp /etc/fairlead/fairlead.yaml before.yaml

dpkg -i fairlead_*.deb
cmp before.yaml /etc/fairlead/fairlead.yaml || fail "the upgrade has changed the file"
fairlead wait
fairlead status --fail-on-warning
fairlead job default --id delayed | grep '^state *delayed' || fail "the delayed job is gone"

systemd-run --collect --unit=long-job fairlead work default --concurrency 2 -- sh -c 'echo started >>/run/starts; until [ -e /run/release ]; do sleep 1; done'
eventually test -s /run/starts
dpkg -i fairlead_*.deb
fairlead wait
has_worker() { fairlead status -o json | grep '"slots"'; }
eventually has_worker
touch /run/release
timeout 60 fairlead job default --id waiting --wait | grep '^state *done' || fail "the running job has not finished"
[ "$(wc -l </run/starts)" -eq 1 ] || fail "the upgrade has repeated the running job"

systemctl stop long-job
dpkg --purge fairlead
rm -rf /etc/fairlead /var/lib/fairlead /run/starts /run/release
