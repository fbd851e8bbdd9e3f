package manifests

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
)

var update = flag.Bool("update", false, "rewrite the permissions of the user backup in deploy/compose/nats.conf")

var (
	backupUser = regexp.MustCompile(`(?s)\{user: backup,[^\n]*\n(.*?)  \}\}\n`)
	// ownName matches a token of a subject that names a stream, or the queue of compose/fairlead.yaml.
	ownName = regexp.MustCompile(`\b(FL_\w+|KV_fairlead|orders)\b`)
)

func TestComposeGrantsBackupsWhatTheAgentPrints(t *testing.T) {
	file := write(t, t.TempDir(), "fairlead.yaml", read(t, "compose/fairlead.yaml"))
	want := forAnyQueue(must(t, []string{"NATS_USER=backup"}, fairlead, "permissions", "--config", file, "--backup"))
	conf := read(t, "compose/nats.conf")
	at := backupUser.FindStringSubmatchIndex(conf)
	if at == nil {
		t.Fatal("deploy/compose/nats.conf has no user backup")
	}
	switch got := conf[at[2]:at[3]]; {
	case *update:
		write(t, filepath.Join(root, "deploy/compose"), "nats.conf", conf[:at[2]]+want+conf[at[3]:])
	case got != want:
		t.Errorf("the user backup has\n%s\nand needs\n%s\nIn deploy/check, run: go test ./manifests -run %s -update", got, want, t.Name())
	}
}

// forAnyQueue rewrites the output of fairlead permissions with wildcards for the names, and without its comments and outer braces.
func forAnyQueue(printed string) string {
	var text strings.Builder
	var listed []string
	for line := range strings.Lines(printed) {
		line, _, _ = strings.Cut(line, "#")
		line = ownName.ReplaceAllString(strings.TrimRight(line, " \n"), "*")
		if strings.HasSuffix(line, "[") {
			listed = nil
		}
		if strings.HasPrefix(line, " ") && !slices.Contains(listed, line) {
			listed = append(listed, line)
			fmt.Fprintf(&text, "  %s\n", line)
		}
	}
	return text.String()
}

func backupService(t *testing.T, p *types.Project) types.ServiceConfig {
	t.Helper()
	service, ok := p.DisabledServices["backup"]
	if !ok {
		t.Fatalf("backup must not start with the other services, which are %v", p.ServiceNames())
	}
	return service
}

func TestComposeHasAServiceForBackups(t *testing.T) {
	p := project(t)
	s := backupService(t, p)
	if !s.ReadOnly || !slices.Equal(s.CapDrop, []string{"ALL"}) || s.User == "" {
		t.Error("it may do more than it needs")
	}
	if len(s.Secrets) != 1 || s.Secrets[0].Source != "backup_password" {
		t.Errorf("its secrets are %+v", s.Secrets)
	}
	if got := *p.Services["nats"].Environment["BACKUP_PASSWORD"]; got != "s" {
		t.Errorf("without BACKUP_PASSWORD, the password is %q, and not that of setup", got)
	}
	cluster := clusterProject(t)
	if got, want := backupService(t, cluster).Environment["NATS_URL"], cluster.Services["agent"].Environment["NATS_URL"]; got == nil || *got != *want {
		t.Error("in the cluster, it does not know the agent's servers")
	}
}

// backUp runs the command of the service backup with another configuration file, and checks that the folder has the queue's stream.
func backUp(t *testing.T, file, folder, queue string) {
	t.Helper()
	s := backupService(t, project(t))
	args := slices.Clone(s.Entrypoint[1:])
	args[slices.Index(args, s.Configs[0].Target)] = file
	must(t, []string{"NATS_USER=" + *s.Environment["NATS_USER"]}, fairlead, append(args, folder)...)
	if sums, err := os.ReadFile(filepath.Join(folder, "SHA256SUMS")); !strings.Contains(string(sums), "FL_Q_"+queue) {
		t.Errorf("the backup lacks queue %s (%v):\n%s", queue, err, sums)
	}
}
