package main

import (
	"io"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers itself
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers itself
)

// packages writes a .deb and an .rpm package for each Linux architecture.
func (r *release) packages() error {
	for _, p := range r.platforms {
		if p.os != "linux" {
			continue
		}
		for format, sysusers := range map[string]string{"deb": "systemd | systemd-standalone-sysusers", "rpm": "systemd"} {
			packager, err := nfpm.Get(format)
			if err != nil {
				return err
			}
			info := nfpm.WithDefaults(r.packageInfo(p))
			info.Depends = []string{sysusers} // systemd-sysusers creates the agent's user
			if err := nfpm.PrepareForPackager(info, format); err != nil {
				return err
			}
			err = writeFile(r.file("%s", packager.ConventionalFileName(info)), func(w io.Writer) error { return packager.Package(info, w) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *release) packageInfo(p platform) *nfpm.Info {
	systemd := func(name string) string { return filepath.Join(r.source, "deploy/systemd", name) }
	file := func(source, destination, kind string, mode uint32) *files.Content {
		return &files.Content{Source: source, Destination: destination, Type: kind, FileInfo: &files.ContentFileInfo{Mode: os.FileMode(mode), MTime: r.time}}
	}
	return &nfpm.Info{
		Name: "fairlead", Arch: p.arch, Platform: "linux", Version: r.version, Release: "1", MTime: r.time,
		Section: "net", Priority: "optional", License: "Apache-2.0",
		Maintainer: "The Fairlead authors <https://github.com/fairlead/fairlead/issues>", Homepage: "https://github.com/fairlead/fairlead",
		Description: "Job queue for multi-tenant services\n" +
			"Strict priorities and a fair share between tenants, for NATS JetStream.\nApps talk to it over HTTP on a Unix socket.",
		Overridables: nfpm.Overridables{
			Contents: files.Contents{
				file(r.binary(p), "/usr/bin/fairlead", "", 0o755),
				file(systemd("fairlead.service"), "/usr/lib/systemd/system/fairlead.service", "", 0o644),
				file(systemd("fairlead-backup.service"), "/usr/lib/systemd/system/fairlead-backup.service", "", 0o644),
				file(systemd("fairlead-backup.timer"), "/usr/lib/systemd/system/fairlead-backup.timer", "", 0o644),
				file(systemd("backup.sh"), "/usr/lib/fairlead/backup", "", 0o755),
				file(systemd("fairlead.sysusers"), "/usr/lib/sysusers.d/fairlead.conf", "", 0o644),
				file("", "/etc/fairlead", files.TypeDir, 0o755),
				// installed.sh writes this file. Unless the new rpm owns it, an upgrade from 0.8.0 removes it.
				file("", "/etc/fairlead/fairlead.yaml", files.TypeRPMGhost, 0o644),
				file(filepath.Join(r.source, "LICENSE"), "/usr/share/doc/fairlead/copyright", "", 0o644),
				file(r.file(noticesName), "/usr/share/doc/fairlead/"+noticesName, "", 0o644),
			},
			Scripts: nfpm.Scripts{PostInstall: systemd("installed.sh"), PreRemove: systemd("removing.sh"), PostRemove: systemd("removed.sh")},
			RPM:     nfpm.RPM{BuildHost: "fairlead", Group: "Applications/System"},
		},
	}
}
