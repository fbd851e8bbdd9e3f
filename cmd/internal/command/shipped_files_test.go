package command

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/fairlead/fairlead/config"
)

// repository is the root of the source tree.
const repository = "../../.."

// Every file from which users start has the queue of "fairlead init". Only its name and its replicas may differ. The
// .deb and .rpm packages have no file of their own, because they run "fairlead init --embedded".
func TestShippedFilesHaveTheQueueOfInit(t *testing.T) {
	want := onlyQueue(t, starterConfig)
	for name, text := range shippedFiles(t) {
		t.Run(name, func(t *testing.T) {
			got := onlyQueue(t, text)
			for field, value := range reflect.ValueOf(got).Fields() {
				has, recommended := value.Interface(), reflect.ValueOf(want).FieldByIndex(field.Index).Interface()
				if !reflect.DeepEqual(has, recommended) {
					t.Errorf("%s lags behind starter.yaml in %s: it has %+v, and init has %+v", name, field.Tag.Get("yaml"), has, recommended)
				}
			}
		})
	}
}

// shippedFiles returns YAML with a list of queues, by the name of the file that has it.
func shippedFiles(t *testing.T) map[string]string {
	t.Helper()
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(repository, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(repository), "deploy", func(name string, _ fs.DirEntry, err error) error {
		if filepath.Base(name) == "fairlead.yaml" && !strings.HasPrefix(name, "deploy/grafana/") {
			files[name] = read(name)
		}
		return err
	})
	if err != nil || len(files) < 2 {
		t.Fatalf("found %d files in deploy/: %v", len(files), err)
	}
	commented := regexp.MustCompile(`(?m)^  #   defaults: .*\n(  #   .*\n)+`).FindString(read("deploy/chart/values.yaml"))
	files["deploy/chart/values.yaml"] = strings.ReplaceAll(commented, "  #   ", "")
	files["docs/kubernetes.md"] = regexp.MustCompile(`(?m)^  defaults: .*\n(  .*\n)+`).FindString(read("docs/kubernetes.md"))
	return files
}

// onlyQueue returns the settings of the one queue in text, with defaults, and without its name and its replicas.
func onlyQueue(t *testing.T, text string) config.Queue {
	t.Helper()
	var file struct {
		Defaults map[string]any
		Queues   []any
	}
	if err := yaml.Unmarshal([]byte(text), &file); err != nil || len(file.Queues) != 1 {
		t.Fatalf("want one queue (%v) in\n%s", err, text)
	}
	queues, err := yaml.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	cfg, _, err := config.Parse("fairlead.yaml", append(queues, "nats: {url: nats://nats:4222}\n"...), nil)
	if err != nil {
		t.Fatal(err)
	}
	q := cfg.Queues[0]
	q.Name, q.Storage.Replicas = "q", 0
	return q
}
