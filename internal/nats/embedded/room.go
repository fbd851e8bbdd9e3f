package embedded

// Room measures the disk of the store folder dir, whether or not a server is running there. It returns the free bytes,
// the free bytes below which new jobs are refused, and those below which the server stores no message. All are 0 if the
// file system gives no figures.
func Room(dir string) (free, jobLevel, writeLevel uint64) {
	d := measureDisk(dir)
	return d.free, d.jobLevel(), d.writeLevel()
}
