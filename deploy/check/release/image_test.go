package release

import (
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/fairlead/fairlead/deploy/check/internal/testport"
)

// The image that docker load takes starts as nobody in particular, on a root that it cannot write.
func TestTheImageStarts(t *testing.T) {
	image, err := tarball.ImageFromPath(built(t, "fairlead_*_image_a*.tar"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Image(image); err != nil {
		t.Error(err)
	}
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	unpack := exec.CommandContext(t.Context(), "tar", "-xp", "--same-owner", "-C", root)
	unpack.Stdin = mutate.Extract(image)
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
	if shells, _ := filepath.Glob(root + "/*/*sh"); len(shells) > 0 {
		t.Errorf("there is a shell: %v", shells)
	}
	trusted, err := os.ReadFile(root + "/etc/ssl/certs/ca-certificates.crt")
	if err != nil || !x509.NewCertPool().AppendCertsFromPEM(trusted) || strings.Count(string(trusted), "BEGIN CERTIFICATE") < 100 {
		t.Errorf("the image trusts nobody: %v", err)
	}
	c := config.Config
	said := script(t, "image.sh", slices.Concat([]string{root, c.User, fmt.Sprint(testport.Reserve(t)), fmt.Sprint(testport.Reserve(t))}, c.Env, []string{"--"}, c.Entrypoint, c.Cmd)...)
	for _, want := range []string{`"seq":`, "Uid:\t65532\t65532\t65532\t65532", "CapEff:\t0000000000000000", "drained and stopped", "the old volume has its job"} {
		if !strings.Contains(said, want) {
			t.Errorf("there is no %q in\n%s", want, said)
		}
	}
}
