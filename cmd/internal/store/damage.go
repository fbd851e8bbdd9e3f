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

// Kind classifies the damage in a file.
type Kind int

// These are the kinds of damage.
const (
	// BadRecords means that the server cannot read all records of a block.
	BadRecords Kind = iota + 1
	// UnknownFormat means that a block has a format that this package cannot read. The block may be intact, so it is
	// never rewritten.
	UnknownFormat
	// Emptied means that a block's file exists, but has lost its content.
	Emptied
	// Missing means that a block's file is gone.
	Missing
	// Doubtful means that a block is empty or missing, but that this can be normal after the server was killed. It does
	// not count as damage.
	Doubtful
	// NoChecksum means that the checksum of the stream's settings is empty or missing, so the server does not load the stream.
	NoChecksum
	// BadSettings means that the stream's settings are unreadable or do not match their checksum, so the server does
	// not load the stream.
	BadSettings
)

// Damage describes a damaged file of a stream, and holds the data needed to repair it.
type Damage struct {
	File string
	Kind Kind
	// Gaps lists the unreadable byte ranges that a repair of BadRecords drops. It is empty if only the compression is
	// damaged and every record is intact.
	Gaps []Gap
	// Messages is how many messages the server last counted in an empty or missing block; 0 if that is unknown.
	Messages uint64

	original, intact []byte // the file's content before and after a repair
	remove           bool   // the repair deletes the file
}

// CheckFiles returns the stream's damaged settings and its empty or missing blocks. It does not check records; see
// [Stream.Check]. Repair the results in the returned order, and before any damaged records. The first repair removes
// the index, which is the evidence for the other findings.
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

// checkSettings verifies the checksum of the stream's settings file, as the server does before it loads a stream. It
// returns nil if the checksum matches.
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

// Check verifies the records in the block with the given number, and returns the damage that it finds, or nil if the
// block is intact. The stream must not be encrypted.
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

// Repairable returns nil if d can be repaired safely. If a repair could destroy intact data, it returns an error that
// tells the user what to do instead.
func (d *Damage) Repairable() error {
	switch d.Kind {
	case UnknownFormat:
		return fmt.Errorf("store: the format of %s is unknown, so a repair could destroy intact messages. If a newer nats-server wrote the file, "+
			"upgrade Fairlead. Otherwise restore a backup, or accept the loss of the file's messages: move the file out of the store, and repair again", d.File)
	case BadSettings:
		return fmt.Errorf("store: the settings in %s do not match their checksum, and wrong limits could make the server drop messages. "+
			"Restore a backup, or correct the settings, delete %s and repair again", d.File, settingsSumFile)
	case Doubtful:
		return fmt.Errorf("store: %s is not known to be damaged", d.File)
	default:
		return nil
	}
}
