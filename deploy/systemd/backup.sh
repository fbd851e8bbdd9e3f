#!/bin/sh
# backup CONFIG FOLDER KEEP: makes a backup in FOLDER, names it after the time, links "latest" to it, and keeps the KEEP newest.
# It keeps fewer if the backups would take the room that jobs need, but always the newest. It removes none unless that makes enough room.
set -eu
if [ $# -ne 3 ] || ! [ "$3" -ge 1 ] 2>/dev/null; then
	echo "usage: $0 CONFIG FOLDER KEEP, where KEEP is the number of backups to keep, at least 1" >&2
	exit 2
fi
config=$1 keep=$3
# The working folder stays as it is, because a relative store_dir starts there.
case $2 in
/*) folder=$2 ;;
*) folder=$PWD/$2 ;;
esac
(cd "$folder") # fails if the folder is missing, as on a disk that is not mounted
no_room=73 # the exit code of a backup that has stopped to leave room for jobs

# older_backups prints the names of this script's backups except the newest, from the oldest on. The newest is the one that
# "latest" links to, even if the clock was put back. Without that link, it is the last by name.
older_backups() (
	cd "$folder"
	newest='' names=''
	for name in ????-??-??T*Z; do
		case $name in
		*[!0-9.TZ-]*) ;; # the operator's own folder, or the pattern itself
		*) newest=$name names="$names $name" ;;
		esac
	done
	if [ -L latest ] && [ -e latest ]; then newest=$(basename "$(readlink latest)"); fi
	for name in $names; do
		[ "$name" = "$newest" ] || echo "$name"
	done
)

# make_room MIB removes the oldest backups until that much is freed. If the older backups hold less, it removes none, and fails.
make_room() {
	missing_kib=$(($1 * 1024)) chosen=''
	for name in $(older_backups); do
		[ "$missing_kib" -gt 0 ] || break
		kib=$(du -sk "$folder/$name" | cut -f 1)
		missing_kib=$((missing_kib - ${kib:-0})) chosen="$chosen $name"
	done
	if [ "$missing_kib" -gt 0 ]; then
		echo "no backup was removed, because removing all but the newest would not free $1 MiB" >&2
		return 1
	fi
	for name in $chosen; do
		echo "removing the backup $name to make room" >&2
		rm -r "${folder:?}/$name" || exit
	done
}

while :; do
	status=0
	result=$(fairlead backup create "$folder/unfinished" --config "$config") || status=$?
	[ -z "$result" ] || printf '%s\n' "$result"
	needed=$(printf '%s\n' "$result" | sed -n 's/.*: needs another \([1-9][0-9]*\) MiB$/\1/p')
	if [ "$status" -ne $no_room ] || [ -z "$needed" ] || ! make_room "$needed"; then break; fi
done

# A backup that may lack jobs fails, but can be restored. One without checksums cannot, and the next run reuses its folder.
if [ -e "$folder/unfinished/SHA256SUMS" ]; then
	name=$(date -u +%Y-%m-%dT%H%M%S.%3NZ)
	mv -T "$folder/unfinished" "$folder/$name"
	ln -sfn "$name" "$folder/latest"
	sync "$folder" # the new name must survive a power cut before an older backup goes
	for name in $(older_backups | sort -r | tail -n "+$keep"); do
		rm -r "${folder:?}/$name"
	done
fi
exit "$status"
