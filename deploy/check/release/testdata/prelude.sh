# shellcheck shell=sh
# What the scripts that run as root on a test host have in common. A script that fails prints the end of the journal.
trap '[ $? = 0 ] || journalctl --no-pager | tail -n 50' EXIT

fail() {
	echo "FAILED: $*"
	exit 1
}

# is PROPERTY VALUE WHEN checks a property of the agent's unit.
is() {
	value=$(systemctl show fairlead --property="$1" --value)
	[ "$value" = "$2" ] || fail "$1 is $value, not $2: $3"
}

refused() {
	if "$@"; then fail "this succeeds: $*"; fi
}

# eventually COMMAND... repeats a command until it succeeds, for at most a minute.
eventually() {
	deadline=$(($(date +%s) + 60))
	until "$@"; do
		[ "$(date +%s)" -lt "$deadline" ] || fail "not within a minute: $*"
		sleep 0.2
	done
}
