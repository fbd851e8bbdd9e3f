# A worker in shell, to be replaced by your app: it takes a message at a time and says what became of it.
# On SIGTERM it finishes the one that it has.
trap 'stop=1' TERM INT
cd "${TMPDIR:-/tmp}" || exit 1
fetch() { curl -sf --unix-socket "$SOCKET" -X POST "$@"; }
# Within a session, the worker can declare its one slot. The queue's spare_slots and slow_start need that.
close_session() { [ -z "$session_pid" ] || kill -KILL "$session_pid" 2>/dev/null; session='' session_pid=''; }
open_session() {
  rm -f events && mkfifo events || exit 1
  (trap '' TERM INT; exec curl -sfN --unix-socket "$SOCKET" http://agent/v1/session) >events &
  session_pid=$!
  { read -r first; cat <&3 >/dev/null & } 3<events <&3
  session=$(printf '%s' "$first" | sed -n 's/.*"session":"\([^"]*\)".*/\1/p')
  [ -n "$session" ]
}
trap close_session EXIT
while [ -z "$stop" ]; do
  { [ -n "$session" ] || open_session; } &&
    fetch -D head -o payload -H 'Fairlead-Slots: 1' "http://agent/v1/capsules/$CAPSULE/next?wait=2s&session=$session" ||
    { close_session; sleep 1; continue; }
  token=$(sed -n 's/^Fairlead-Token: //p' head | tr -d '\r')
  [ -n "$token" ] || continue
  printf 'working on: %s\n' "$(cat payload)"
  until fetch "http://agent/v1/messages/$token/ack" || [ $? -ne 7 ] || [ -n "$stop" ]; do sleep 1; done # 7: the agent restarts
done
