package main

import (
	"bytes"
	"encoding/pem"
	"io"
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// user is the user id under which the agent runs in the container image. The Helm chart uses the same id.
const user = 65532

// images writes the container images: one tar file for each architecture, for docker load, and one multi-platform OCI
// archive, for a registry.
func (r *release) images() error {
	tags := map[name.Tag]v1.Image{}
	var all v1.ImageIndex = mutate.IndexMediaType(empty.Index, types.OCIImageIndex)
	for _, p := range r.platforms {
		if p.os != "linux" {
			continue
		}
		image, err := r.image(p)
		if err != nil {
			return err
		}
		for _, version := range []string{r.version, "latest"} {
			tag, err := name.NewTag("fairlead:" + version)
			if err != nil {
				return err
			}
			tags[tag] = image
		}
		if err := tarball.MultiWriteToFile(r.file("fairlead_%s_image_%s.tar", r.version, p.arch), tags); err != nil {
			return err
		}
		all = mutate.AppendManifests(all, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: p.os, Architecture: p.arch}}})
	}
	folder := filepath.Join(filepath.Dir(r.source), "oci")
	// The layout lists one entry, the multi-platform index: skopeo refuses to choose among several.
	if _, err := layout.Write(folder, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: all})); err != nil {
		return err
	}
	files, err := listFiles(folder, "")
	if err != nil {
		return err
	}
	return writeFile(r.file("fairlead_%s_image_oci.tar", r.version), func(w io.Writer) error { return writeTar(w, r.time, files) })
}

// image builds the container image for platform p. It holds only the binary, its licences, the root certificates and an
// unprivileged user, and has no shell.
func (r *release) image(p platform) (v1.Image, error) {
	var content bytes.Buffer
	err := writeTar(&content, r.time, []entry{
		// A new volume inherits the owner and mode of its folder. This one is for the store of "fairlead nats-server".
		{name: "data/", mode: 0o750, uid: user},
		{name: "etc/", mode: 0o755}, {name: "etc/ssl/", mode: 0o755}, {name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: rootCertificates()},
		{name: "etc/passwd", mode: 0o644, data: []byte("fairlead:x:65532:65532:Fairlead agent:/:/sbin/nologin\n")},
		{name: "etc/group", mode: 0o644, data: []byte("fairlead:x:65532:\n")},
		{name: "run/", mode: 0o755}, {name: "run/fairlead/", mode: 0o750, uid: user},
		// This one is for STATE_DIRECTORY. Compose runs the agent as the user who owns the passwords.
		{name: "state/", mode: 0o1777},
		{name: "tmp/", mode: 0o1777},
		{name: "usr/", mode: 0o755}, {name: "usr/local/", mode: 0o755}, {name: "usr/local/bin/", mode: 0o755},
		{name: "usr/local/bin/fairlead", mode: 0o755, path: r.binary(p)},
		{name: "usr/share/", mode: 0o755}, {name: "usr/share/doc/", mode: 0o755}, {name: "usr/share/doc/fairlead/", mode: 0o755},
		{name: "usr/share/doc/fairlead/LICENSE", mode: 0o644, path: filepath.Join(r.source, "LICENSE")},
		{name: "usr/share/doc/fairlead/" + noticesName, mode: 0o644, path: r.file(noticesName)},
	})
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content.Bytes())), nil },
		tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	image, err := mutate.AppendLayers(mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON), layer)
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Created = p.os, p.arch, v1.Time{Time: r.time}
	config.Config = v1.Config{
		User:       "65532:65532",
		Env:        []string{"PATH=/usr/local/bin"},
		Entrypoint: []string{"/usr/local/bin/fairlead"},
		Cmd:        []string{"run", "--config", "/etc/fairlead/fairlead.yaml"},
		// Docker and Compose run this check, while Kubernetes uses its own probes. It passes if the agent answers and
		// is connected to NATS.
		Healthcheck: &v1.HealthConfig{
			Test:     []string{"CMD", "/usr/local/bin/fairlead", "health", "--timeout", "5s"},
			Interval: 10 * time.Second, Timeout: 6 * time.Second, StartPeriod: 10 * time.Second, Retries: 3,
		},
		Labels: map[string]string{
			"org.opencontainers.image.title":    "fairlead",
			"org.opencontainers.image.version":  r.version,
			"org.opencontainers.image.revision": r.revision,
			"org.opencontainers.image.source":   "https://github.com/fairlead/fairlead",
			"org.opencontainers.image.licenses": "Apache-2.0",
		},
	}
	return mutate.ConfigFile(image, config)
}

// rootCertificates returns Go's fallback root certificates in PEM format. It omits the few that have constraints, which
// PEM cannot express.
func rootCertificates() []byte {
	var all bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			_ = pem.Encode(&all, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}) // writing to a buffer cannot fail
		}
	}
	return all.Bytes()
}
