package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestARelativeStoreLiesBesideTheFile(t *testing.T) {
	home, working := t.TempDir(), t.TempDir()
	t.Chdir(working)
	if err := os.Mkdir("data", 0o700); err != nil { // an app's own folder is no store
		t.Fatal(err)
	}
	for nats, want := range map[string]string{
		"embedded: {}":                  home + "/data",
		"embedded: {store_dir: ../s}":   filepath.Dir(home) + "/s",
		"embedded: {store_dir: /var/s}": "/var/s",
	} {
		if c, _, err := Load(fileWithNATS(t, home, nats)); err != nil || c.NATS.Embedded.StoreDir != want {
			t.Errorf("%s: %+v, %v", nats, c, err)
		}
	}
}

func TestAStoreInTheWorkingFolderIsNotLeftBehind(t *testing.T) {
	home, working := t.TempDir(), t.TempDir()
	t.Chdir(working)
	if err := os.MkdirAll("data/jetstream/$G/streams/FL_Q_q", 0o700); err != nil {
		t.Fatal(err)
	}
	file := fileWithNATS(t, home, "embedded: {}")
	if _, _, err := Load(file); err == nil || !strings.Contains(err.Error(), home+"/data") || !strings.Contains(err.Error(), working+"/data") {
		t.Errorf("the error does not name both paths: %v", err)
	}
	if _, _, err := LoadDev(file, t.TempDir()); err != nil {
		t.Errorf("a development run, which uses neither: %v", err)
	}
	if err := os.Symlink(working+"/data", home+"/data"); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{file, fileWithNATS(t, working, "embedded: {}")} {
		if c, _, err := Load(file); err != nil || !isSameFile(c.NATS.Embedded.StoreDir, "data") {
			t.Errorf("%s, which leads to that store: %+v, %v", file, c, err)
		}
	}
}
