package dbtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/client/outbox"
	"github.com/fairlead/fairlead/internal/testkit/expect"
	"github.com/fairlead/fairlead/internal/testkit/testbinary"
)

const doomedRelayCommand = "doomed-relay"

// runDoomedRelay is the main function of a relay in a process of its own. At the first step that args do not list, it prints
// the step's name, and waits for the end of its input.
func runDoomedRelay(args []string) {
	dialect, driver, source, socket, tried := args[0], args[1], args[2], args[3], args[4:]
	var stopped atomic.Bool
	p := &probe{step: func(name string) {
		if !slices.Contains(tried, name) && !stopped.Swap(true) {
			fmt.Println(name)
			os.Stdin.Read(make([]byte, 1))
		}
	}}
	// In the middle of the request, the agent has stored jobs of which the relay never learns.
	p.losesAnswer.Store(slices.Contains(tried, stepRequest) && !slices.Contains(tried, stepPartStored))
	box := outbox.Outbox{Dialect: outbox.Dialect(dialect), Client: p.agent(socket)}
	panic(box.Relay(context.Background(), p.database(driver, source)))
}

// In each round, one relay stops at a later step of its batch, and a second relay starts. Then the victim dies.
func TestEachCommittedRowIsOneJobWhateverIsKilled(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		dialect outbox.Dialect
		victim  string
	}{
		{outbox.SQLite, "relay"}, // SQLite dies with the process that uses it
		{outbox.SQLite, "agent"},
		{outbox.Postgres, "relay"},
		{outbox.Postgres, "agent"},
		{outbox.Postgres, "database"},
	} {
		t.Run(string(c.dialect)+"/"+c.victim, func(t *testing.T) {
			t.Parallel()
			d, a := newDatabase(t, c.dialect), startAgent(t, "name: mail")
			d.SetMaxIdleConns(0) // a crash breaks idle connections
			written := ledger{padding: largePadding}
			var steps []string
			for !slices.Contains(steps, stepCommitted) {
				d.commit(written.next(largeEnough, "mail", "acme", "globex")...)
				check(t, d.begin(new(ledger).next(1, "mail", "rolled-back")...).Rollback())
				steps = append(steps, killAtStep(t, d, a, c.victim, steps))
			}
			if !slices.Contains(steps, stepPartStored) {
				t.Errorf("nothing was killed in the middle of a request: the steps were %q", steps)
			}
			expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
		})
	}
}

// killAtStep kills the victim at the first step that has not been tried. It returns that step once the table is empty.
func killAtStep(t *testing.T, d *database, a *agent, victim string, tried []string) string {
	cmd := exec.Command(os.Args[0], append([]string{doomedRelayCommand, string(d.dialect), d.driver, d.source, a.Socket()}, tried...)...)
	input, err := cmd.StdinPipe()
	check(t, err)
	first := testbinary.Start(t, "the first relay", cmd)
	eventually(t, "the first relay stops", func() bool { return strings.HasSuffix(first.Stdout.String(), "\n") })
	defer startRelay(t, d.box(a.Client), d.DB)()
	switch victim {
	case "relay":
		first.Kill()
	case "agent":
		a.process.Kill()
		input.Close()
		a.start()
	case "database":
		crash(d.server.process)
		input.Close()
		d.server.start()
	}
	d.awaitRows(0)
	first.Kill()
	if d.dialect == outbox.SQLite {
		d.exec("delete from outbox_lease") // the next round need not wait for it
	}
	return strings.TrimSuffix(first.Stdout.String(), "\n")
}

func TestARelayThatLosesItsClaimDoesNoHarm(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t), ledger{padding: largePadding}
		d.commit(written.next(largeEnough, "mail", "acme", "globex")...)
		deposed := new(probe)
		await, resume := deposed.pauseAt(t, stepPartStored)
		stop := deposed.startRelay(d, a)
		await()
		if d.dialect == outbox.Postgres {
			expect.Equal(t, "ended sessions", d.text("select count(pg_terminate_backend(pid)) from pg_locks where locktype = 'advisory'"), "1")
		} else {
			holder := d.text("select holder from outbox_lease")
			d.exec("create trigger frozen before insert on outbox_lease when new.holder = '" + holder + "' begin select raise(ignore); end")
			d.exec("update outbox_lease set renewed = 0")
		}
		d.commit(written.next(10, "mail", "acme")...)
		d.relayOnce(a.Client)
		d.commit(written.next(10, "mail", "acme")...) // on SQLite, these rows reuse the numbers of the first ones
		resume()
		stop() // waits for the end of its batch
		d.relayOnce(a.Client)
		expect.Equal(t, "the jobs", numbers(t, a.jobs("mail")), written.want)
	})
}

func TestARelayThatCannotDeletePublishesNothingAgain(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, d *database) {
		a, written := startAgent(t), ledger{}
		d.commit(written.next(3, "mail", "acme")...)
		allow := "drop trigger keep"
		if d.dialect == outbox.Postgres {
			d.exec(`create function keep() returns trigger language plpgsql as $$ begin raise 'not allowed'; end $$;
				create trigger keep before delete on outbox execute function keep()`)
			allow += " on outbox"
		} else {
			d.exec("create trigger keep before delete on outbox begin select raise(abort, 'not allowed'); end")
		}
		var log testbinary.Output
		p := new(probe)
		startRelay(t, outbox.Outbox{Dialect: d.dialect, Client: p.agent(a.Socket()), Logger: loggerTo(&log)}, d.DB)
		eventually(t, "the relay has logged two errors", func() bool { return strings.Count(log.String(), "not allowed") >= 2 })
		d.exec(allow)
		d.awaitRows(0)
		expect.Equal(t, "the lines of each request", p.linesByRequest(), []int{3})
	})
}
