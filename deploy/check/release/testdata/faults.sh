# shellcheck shell=sh source=/dev/null
# faults.sh STEP: the faults that need a machine of their own. They follow the page, so the agent and its worker are enabled.
. ./prelude.sh

# runs ID checks that the worker has turned the payload of a job into its result.
runs() { timeout 60 fairlead job default --id "$1" --wait | grep HELLO; }

before_power_cut() {
	systemctl stop shop-worker # until the next boot
	sync                       # the page's files, but none of these jobs
	for n in $(seq 10); do fairlead publish default --id "cut-$n" hello; done
}

after_power_cut() {
	fairlead wait --timeout 5m
	for n in $(seq 10); do runs "cut-$n" || fail "job $n has not survived the power cut"; done
}

full_disk() {
	# The store's own blocks have a little room left, so only larger jobs meet the full disk.
	head -c 200000 /dev/zero | tr '\0' x >/run/payload
	fallocate -l "$(($(stat -f -c '%f * %S' /) - 64 * 1024 * 1024))" /filler
	refused dd if=/dev/zero of=/filler bs=4k oflag=append conv=notrunc
	sync
	refusals=0
	until=$(($(date +%s) + 15))
	while [ "$(date +%s)" -lt "$until" ]; do
		timeout 10 fairlead publish default </run/payload || refusals=$((refusals + 1))
	done
	fairlead status >/run/status 2>&1 || true
	rm /filler
	[ "$refusals" -gt 0 ] || fail "the full disk has refused no job"
	grep -v 'every write is synced' /run/status | grep disk || fail "the status does not name the disk: $(cat /run/status)"
	eventually fairlead publish default --id room hello
	runs room || fail "work has not resumed"
	fairlead job default --id kept || fail "a job from before the full disk is gone"
}

"$1"
