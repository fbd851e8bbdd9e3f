# image.sh ROOT USER PORT MONITOR_PORT ENV… -- COMMAND…: starts an image's command as a runtime does with a read-only root, and uses it.
root=$1 user=$2 port=$3 monitor=$4
shift 4
mount --bind "$root" "$root"
mkdir -p "$root/etc/fairlead"
cat >"$root/etc/fairlead/fairlead.yaml" <<'END'
nats: {embedded: {store_dir: /run/fairlead/data}}
listen: {socket: /run/fairlead/agent.sock, probes_http: "", dashboard_http: ""}
queues: [{name: orders}]
capsules: [{name: orders, queues: [orders]}]
END
mount -t tmpfs -o "mode=0750,uid=${user%:*},gid=${user#*:}" tmpfs "$root/run/fairlead"
mkdir -p "$root/proc"
mount -t proc proc "$root/proc"
mount -o remount,bind,ro "$root"
! touch "$root/written" 2>/dev/null

variables=
while [ "$1" != -- ]; do variables="$variables $1"; shift; done
shift
inside="env -i $variables $(command -v chroot) --userspec=$user --groups= $root"
$inside "$@" &
agent=$!
$inside fairlead wait --timeout 30s
$inside fairlead health
$inside fairlead publish orders 'an order'
grep -E '^(Uid|CapEff)' "$root/proc/$agent/status"
kill -TERM "$agent"
wait "$agent"
echo "drained and stopped"

# Compose's single server. The image's folders stand in for new volumes, which inherit their owners and modes.
for volume in data state; do
	mount --bind "$root/$volume" "$root/$volume"
	mount -o remount,bind,rw "$root/$volume"
done
cat >"$root/state/fairlead.yaml" <<END
nats: {url: "nats://127.0.0.1:$port", allow_unsynced: true}
listen: {socket: /state/agent.sock, probes_http: "", dashboard_http: ""}
queues: [{name: orders}]
capsules: [{name: orders, queues: [orders]}]
END
chmod 644 "$root/state/fairlead.yaml"
flags="nats-server -js -sd /data -a 127.0.0.1 -p $port -m $monitor"
# with_server ARGUMENT... runs a command of fairlead beside a server, and an agent of another user.
with_server() {
	$inside fairlead $flags &
	server=$!
	tries=0
	until $inside fairlead health --nats-monitor "127.0.0.1:$monitor"; do
		[ $((tries += 1)) -lt 300 ]
		sleep 0.1
	done
	env -i $variables STATE_DIRECTORY=/state "$(command -v chroot)" --userspec=1000:1000 --groups= "$root" \
		fairlead run --config /state/fairlead.yaml -- fairlead "$@"
	kill -TERM "$server"
	wait "$server"
}
with_server publish orders 'an old order'
ls "$root"/state/fairlead.*.store

# The stock image runs as root. The server must not start without the files that it has left.
chown -R 0:0 "$root"/data/jetstream/*/streams/FL_Q_orders
if timeout 30 $inside fairlead $flags 2>"$root/state/refusal"; then exit 1; fi
grep 'chown -R' "$root/state/refusal"
chown -R 65532:65532 "$root/data"
with_server pull orders --wait 30s --ack | grep 'an old order'
echo "the old volume has its job"
