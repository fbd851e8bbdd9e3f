#!/bin/sh
# backup CONFIG FOLDER KEEP: makes a backup in FOLDER, names it after the time, links "latest" to it, and keeps the KEEP newest.
# It keeps fewer if the backups would take the room that jobs need, but always the newest.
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

while :; do
	status=0
	fairlead backup create "$folder/unfinished" --config "$config" || status=$?
	oldest=$(older_backups | sed -n 1p)
	if [ "$status" -ne $no_room ] || [ -z "$oldest" ]; then break; fi
	echo "removing the backup $oldest to make room" >&2
	rm -r "${folder:?}/$oldest"
done

# A backup that may lack jobs fails, but can be restored. One without checksums cannot, and the next run reuses its folder.
if [ -e "$folder/unfinished/SHA256SUMS" ]; then
	name=$(date -u +%Y-%m-%dT%H%M%S.%3NZ)
	mv -T "$folder/unfinished" "$folder/$name"
	ln -sfn "$name" "$folder/latest"
	for name in $(older_backups | sort -r | tail -n "+$keep"); do
		rm -r "${folder:?}/$name"
	done
fi
exit "$status"
