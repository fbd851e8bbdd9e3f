package spare

// UnknownKind stands for the kind of a job that an earlier leader has started. No header holds a line break.
const UnknownKind = "\n"

// Kinds counts the running jobs of each tenant by their kind. The zero value has no jobs.
type Kinds struct {
	of      map[uint64]tenantKind // by sequence
	running map[tenantKind]int
}

type tenantKind struct{ key, kind string }

// Set records the tenant and the kind of the running job seq. [UnknownKind] does not replace a kind that is known.
func (k *Kinds) Set(seq uint64, key, kind string) {
	if _, known := k.of[seq]; known && kind == UnknownKind {
		return
	}
	if k.of == nil {
		k.of, k.running = map[uint64]tenantKind{}, map[tenantKind]int{}
	}
	k.Remove(seq)
	k.of[seq] = tenantKind{key, kind}
	k.running[tenantKind{key, kind}]++
}

// Remove forgets the job seq, if it is known.
func (k *Kinds) Remove(seq uint64) {
	job, known := k.of[seq]
	if !known {
		return
	}
	delete(k.of, seq)
	if k.running[job]--; k.running[job] == 0 {
		delete(k.running, job)
	}
}

// IsUnknown reports whether the job seq runs, and has the kind [UnknownKind].
func (k *Kinds) IsUnknown(seq uint64) bool { return k.of[seq].kind == UnknownKind }

// Runs reports whether the tenant runs a job of the given kind.
func (k *Kinds) Runs(key, kind string) bool { return k.running[tenantKind{key, kind}] > 0 }
