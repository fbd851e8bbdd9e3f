package command

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/cmd/internal/store"
)

var errStoreDamaged = errors.New("the store is damaged: stop the NATS server, then run fairlead store repair for each stream above")

func (a *app) storeCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "store check|repair|accept-loss",
		Short: "Check or repair the files of a NATS server",
		Long: `Check or repair the files of a NATS server. Run the command on the server's machine. FOLDER is the
server's store_dir. The command works for a standalone NATS server, and for a server that is
embedded in a Fairlead agent. Only accept-loss connects to NATS, and takes no FOLDER. See
docs/recovery.md for the whole procedure.`,
		Example: `  fairlead store check /var/lib/nats
  fairlead store repair /var/lib/nats FL_Q_orders --server-stopped`,
	}
	command.AddCommand(a.storeCheckCommand(), a.storeRepairCommand(), a.storeAcceptLossCommand())
	return command
}

func (a *app) storeCheckCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check FOLDER [STREAM...]",
		Short: "Find damaged messages in the server's files",
		Long: `Read every stored message (record) in FOLDER, and list the streams that are damaged. FOLDER is the
NATS server's store_dir. The command also finds empty and missing files, and damaged settings. It
does not change any files. The exit code is 1 if there is damage. On a running server, a
half-written message can look damaged.`,
		Example: `  fairlead store check /var/lib/nats`,
		Args:    cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			streams, err := findStreams(args[0], args[1:])
			if err != nil {
				return err
			}
			damaged, err := a.checkStreams(streams, func(*store.Stream, *store.Damage) error { return nil })
			if err == nil && damaged > 0 {
				return errStoreDamaged
			}
			return err
		},
	}
}

func (a *app) storeRepairCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "repair FOLDER STREAM... --server-stopped",
		Short: "Remove damaged messages from streams",
		Long: `Remove the damaged messages (records) from the streams that you name. The jobs in those messages are
lost. NATS stores messages in block files, and the command rewrites each damaged file. A copy of the
original file stays in the stream's folder. Stop the NATS server before you run this command. After
a repair, the server takes longer than usual to start.

The command changes nothing if it finds that the store is in use, or if it does not know the format
of a damaged file. It cannot detect every running server.`,
		Example: `  fairlead store repair /var/lib/nats FL_Q_orders --server-stopped`,
		Args:    cobra.MinimumNArgs(2),
	}
	stopped := command.Flags().Bool("server-stopped", false, "confirm that no NATS server or agent uses FOLDER; required")
	command.RunE = func(_ *cobra.Command, args []string) error {
		if !*stopped {
			return usagef("a running server would overwrite the repair: stop the server, then pass --server-stopped")
		}
		streams, err := findStreams(args[0], args[1:])
		if err != nil {
			return err
		}
		return a.repairStreams(streams)
	}
	return command
}

// repairStreams repairs the damaged files of streams. It first checks that every stream and file can be repaired, so
// that a refusal leaves the store unchanged.
func (a *app) repairStreams(streams []store.Stream) error {
	release, err := store.Reserve(streams)
	if err != nil {
		return err
	}
	defer release()
	for i := range streams {
		if err := streams[i].Repairable(); err != nil {
			return err
		}
	}
	var damaged []*store.Stream
	_, err = a.checkStreams(streams, func(s *store.Stream, d *store.Damage) error {
		damaged = append(damaged, s)
		return d.Repairable()
	})
	if err != nil {
		return err
	}
	// Read the blocks a second time, because keeping all damaged blocks from the check might not fit in memory.
	for _, s := range slices.Compact(damaged) {
		err := visitDamage(s, func() {}, func(d *store.Damage) error {
			if d.Kind == store.Doubtful {
				return nil
			}
			kept, err := s.Repair(d)
			if err != nil {
				return err
			}
			if kept != "" {
				kept = "; the original is kept as " + kept
			}
			fmt.Fprintf(a.stdout, "repaired %s%s\n", d.File, kept)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// findStreams returns the streams in folder that have the given names, or all streams if names is empty. It returns a
// usage error if a name is not found or the folder has no streams.
func findStreams(folder string, names []string) ([]store.Stream, error) {
	streams, err := store.Find(folder)
	if err != nil {
		return nil, err
	}
	if len(streams) == 0 {
		return nil, usagef("%s has no streams: give the store_dir of the NATS server", folder)
	}
	for _, name := range names {
		if !slices.ContainsFunc(streams, func(s store.Stream) bool { return s.Name == name }) {
			return nil, usagef("%s has no stream %q", folder, name)
		}
	}
	return slices.DeleteFunc(streams, func(s store.Stream) bool { return len(names) > 0 && !slices.Contains(names, s.Name) }), nil
}

// checkStreams checks all files of streams, and returns the number of damaged files. It prints each damaged file and
// passes it to found. An error from found stops the check.
func (a *app) checkStreams(streams []store.Stream, found func(*store.Stream, *store.Damage) error) (damaged int, err error) {
	blocks, checked := 0, 0
	for _, s := range streams {
		blocks += len(s.Blocks)
	}
	bar := a.newProgressBar(int64(blocks), "checking")
	advance := func() {
		checked++
		_ = bar.Add(1)
	}
	for i := range streams {
		s := &streams[i]
		if s.Encrypted {
			fmt.Fprintf(a.stdout, "%s is encrypted, and cannot be checked\n", s.Name)
		}
		err := visitDamage(s, advance, func(d *store.Damage) error {
			_ = bar.Clear()
			if d.Kind == store.Doubtful {
				fmt.Fprintf(a.stdout, "%s has no messages in %s. That is normal if the server was killed, so it does not count as damage\n", s.Name, d.File)
				return nil
			}
			damaged++
			a.printDamage(s.Name, d)
			return found(s, d)
		})
		if err != nil {
			return damaged, err
		}
	}
	_ = bar.Finish()
	fmt.Fprintf(a.stdout, "%s checked, %d damaged\n", countOf(checked, "block"), damaged)
	return damaged, nil
}

// visitDamage calls visit for each damaged or doubtful file of s, in the order in which the files must be repaired. It
// calls advance after each block, to report progress.
func visitDamage(s *store.Stream, advance func(), visit func(*store.Damage) error) error {
	files, err := s.CheckFiles()
	for i := 0; i < len(files) && err == nil; i++ {
		err = visit(files[i])
	}
	if err != nil || s.Encrypted {
		return err
	}
	for _, block := range s.Blocks {
		d, err := s.Check(block)
		if errors.Is(err, fs.ErrNotExist) { // a repair or a running server has removed the block
			continue
		}
		if d != nil {
			err = visit(d)
		}
		if err != nil {
			return err
		}
		advance()
	}
	return nil
}

// damageTexts holds the description of each kind of damage that affects a whole file.
var damageTexts = map[store.Kind]string{
	store.UnknownFormat: "the block's format is unknown: a newer nats-server wrote the block, or something has overwritten it",
	store.Emptied:       "the block is empty",
	store.Missing:       "the block is missing",
	store.NoChecksum:    "the checksum of the stream's settings is empty or missing, so the server does not load the stream",
	store.BadSettings:   "the stream's settings are unreadable or do not match their checksum, so the server does not load the stream",
}

func (a *app) printDamage(stream string, d *store.Damage) {
	fmt.Fprintf(a.stdout, "%s is damaged in %s\n", stream, d.File)
	if text, wholeFile := damageTexts[d.Kind]; wholeFile {
		if d.Messages > 0 {
			text += "; the server last counted " + countOf(int(d.Messages), "message") + " in it"
		}
		fmt.Fprintln(a.stdout, " ", text)
		return
	}
	if len(d.Gaps) == 0 {
		fmt.Fprintln(a.stdout, "  the server cannot decompress the block, but all its messages can be recovered")
	}
	place := func(seq uint64, end string) string {
		if seq == 0 {
			return "the block's " + end
		}
		return fmt.Sprint("sequence ", seq)
	}
	for _, gap := range d.Gaps {
		fmt.Fprintf(a.stdout, "  %d bytes cannot be read between %s and %s\n", gap.Bytes, place(gap.After, "start"), place(gap.Before, "end"))
	}
}
