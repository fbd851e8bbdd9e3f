package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Kind says what is wrong with a file.
type Kind int

// The kinds of damage.
const (
	// BadRecords is a block that the server cannot read in full.
	BadRecords Kind = iota + 1
	// UnknownFormat is a block that may be intact, in a format that this package cannot read. It is never rewritten.
	UnknownFormat
	// Emptied is a block that has lost its content.
	Emptied
	// Missing is a block whose file is gone.
	Missing
	// Doubtful is an empty or missing block that the server may have left so when it was killed. It does not count as damage.
	Doubtful
	// NoChecksum means that the checksum of the stream's settings is empty or missing, so the server does not load the stream.
	NoChecksum
	// BadSettings means that the stream's settings are unreadable or differ from their checksum, with the same consequence.
	BadSettings
)

// Damage describes a file that the server cannot use as it is.
type Damage struct {
	File string
	Kind Kind
	// Gaps are what the repair of BadRecords drops. There are none if only the compression is damaged, and every record is intact.
	Gaps []Gap
	// Messages is how many messages the server last counted in an empty or missing block; 0 if that is unknown.
	Messages uint64

	original, intact []byte // the file's content before and after a repair
	remove           bool   // a repair leaves no file
}

// CheckFiles returns what is wrong with a stream apart from the records in its blocks. Repair those in the order given, and before any
// block: the first repair removes the index, which is the evidence for the others.
func (s *Stream) CheckFiles() (found []*Damage, err error) {
	d, err := s.checkSettings()
	if err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	if d != nil {
		found = append(found, d)
	}
	if s.Encrypted {
		return found, nil
	}
	return append(found, s.lostBlocks(s.readIndex())...), nil
}

// checkSettings compares the settings with their checksum, as the server does before it loads a stream.
func (s *Stream) checkSettings() (*Damage, error) {
	settingsPath, sumPath := filepath.Join(s.Folder, settingsFile), filepath.Join(s.Folder, settingsSumFile)
	settings, settingsErr := os.ReadFile(settingsPath)
	sum, sumErr := os.ReadFile(sumPath)
	for _, err := range []error{settingsErr, sumErr} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	want := hex.AppendEncode(nil, checksum(s.Name, settings))
	switch {
	case bytes.Equal(sum, want):
		return nil, nil
	case allZero(sum) && (s.Replicas > 0 || s.Encrypted):
		return &Damage{File: sumPath, Kind: NoChecksum, intact: want}, nil
	}
	return &Damage{File: settingsPath, Kind: BadSettings}, nil
}

// Check reads the records of one block of a stream that is not encrypted. It returns nil if they are intact.
func (s *Stream) Check(block int) (*Damage, error) {
	d := &Damage{File: s.file(block), Kind: BadRecords}
	var err error
	if d.original, err = os.ReadFile(d.File); err != nil {
		return nil, fmt.Errorf("store: %w", err)
	}
	data, whole := decompress(d.original)
	r := newRecords(s.Name, block, data)
	if d.intact, d.Gaps = r.scan(); whole && len(d.Gaps) == 0 {
		return nil, nil
	}
	if x := s.readIndex(); x != nil && x.newer || len(d.Gaps) > 0 && usesOtherCompression(d.original, r) || whole && r.looksLikeOtherFormat(d.Gaps) {
		d.Kind = UnknownFormat
	}
	return d, nil
}

// Repairable returns an error that says what to do instead, if a repair could destroy something that is intact.
func (d *Damage) Repairable() error {
	switch d.Kind {
	case UnknownFormat:
		return fmt.Errorf("store: the format of %s is unknown, so a repair could destroy intact messages. If a newer nats-server wrote the file, "+
			"upgrade Fairlead. Otherwise restore a backup, or give up the file's messages: move the file out of the store, and repair again", d.File)
	case BadSettings:
		return fmt.Errorf("store: the settings in %s do not match their checksum, and wrong limits could make the server drop messages. "+
			"Restore a backup, or correct the settings, delete %s and repair again", d.File, settingsSumFile)
	case Doubtful:
		return fmt.Errorf("store: %s is not known to be damaged", d.File)
	default:
		return nil
	}
}
