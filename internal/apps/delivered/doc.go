// Package delivered keeps a file of the jobs that an agent is about to write to its apps.
//
// The journal records a job's start before the agent delivers it, and names no worker. So when an agent is killed, the
// journal cannot tell which of its jobs have reached an app. With this file, the next agent on the same host can prove
// that some have not. The file is never synced: it outlasts a process, but not the system.
//
// # Format
//
// The file has a header, and then a section for each queue that has had a delivery. The header has the system's boot id and
// the file's inode. A section has the queue's name, and a ring of its latest deliveries. Each entry also has the floor: the
// highest take that has left the ring. No entry crosses a page, so a kill cannot tear one.
//
// # Guarantees
//
//   - [Earlier] returns a record only if it is complete. That needs the same boot, the same user and the same inode, an
//     agent that has ended, and no failed write.
//   - A file takes at most 32 KiB for each queue.
//
// # Non-guarantees
//
//   - A listed job may not have arrived, because the agent can die just after it has noted the job.
//   - There is no record on a system without a boot id.
package delivered
