package rights

import "github.com/fairlead/fairlead/internal/base/names"

// OfSyncCheck returns the rights for the temporary stream in which setup measures a server's syncs. Setup works without
// them, but then accepts a server that does not sync.
func OfSyncCheck(n names.Names) Group {
	stream := n.SyncCheckStream()
	return Group{Owner: "check of the server's syncs", Stream: stream, List: []Right{
		Call("STREAM.CREATE", stream, "create a temporary stream"),
		storeRight(n.SyncCheckPrefix(), probeName, "write to that stream"),
		Call("STREAM.MSG.GET", stream, "read that stream"),
		Call("STREAM.DELETE", stream, "delete that stream"),
	}}
}

// ForSyncCheck returns the rights of [OfSyncCheck] as permissions. They belong with those of [OfSetup].
func ForSyncCheck(n names.Names) (list []Permission) {
	group := OfSyncCheck(n)
	for _, r := range group.List {
		list = append(list, r.permission(group.Owner))
	}
	return list
}

// WriteBucket returns the right to write records to the coordination bucket.
func WriteBucket(n names.Names) Right { return storeRight("$KV."+n.Bucket()+".", "sync", "be written") }
