#!/bin/sh
# backup CONFIG FOLDER KEEP: makes a backup in FOLDER, names it after the time, links "latest" to it, and keeps the KEEP newest.
set -eu
cd "$2"
status=0
fairlead backup create unfinished --config "$1" || status=$?
# A backup that may lack jobs fails, but can be restored. One without checksums cannot, and the next run reuses its folder.
if [ -e unfinished/SHA256SUMS ]; then
	name=$(date -u +%Y-%m-%dT%H%M%S.%3NZ)
	mv -T unfinished "$name"
	ln -sfn "$name" latest
	printf '%s\n' ????-??-??T*Z | head -n "-$3" | xargs -r rm -r
fi
exit "$status"
