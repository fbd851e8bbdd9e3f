package credentials

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/fairlead/fairlead/config"
	"github.com/fairlead/fairlead/internal/base/textfile"
)

// ErrFile means that a file with the agent's credentials cannot be used. The file is missing, has the wrong contents,
// or holds a secret and is accessible beyond its owner and group. No connection was made.
var ErrFile = errors.New("a credentials file cannot be used")

// forbiddenBits are the mode bits that a file with a secret must not have. The group may read the file, because that is
// how Kubernetes gives secrets to a pod that does not run as root.
const forbiddenBits fs.FileMode = 0o027

// Options returns the nats.go options for the authentication and TLS settings in cfg, or none if cfg has no such
// settings. It reads every file with a secret, so a bad file fails early. Errors wrap [ErrFile] and name the setting,
// but never contain a secret.
func Options(cfg config.NATS) ([]nats.Option, error) {
	var opts []nats.Option
	secrets := map[string]string{}
	for _, f := range []struct{ setting, path string }{
		{"nats.creds", cfg.Creds}, {"nats.nkey", cfg.NKey}, {"nats.password_file", cfg.PasswordFile}, {"nats.token_file", cfg.TokenFile}, {"nats.tls.key", tlsKeyPath(cfg.TLS)},
	} {
		if f.path == "" {
			continue
		}
		var err error
		if secrets[f.setting], err = readSecret(f.path); err != nil {
			return nil, fmt.Errorf("%w for %s: %w", ErrFile, f.setting, err)
		}
	}
	if cfg.Creds != "" {
		opts = append(opts, withCreds(secretReloader(cfg.Creds, secrets["nats.creds"])))
	}
	if cfg.NKey != "" {
		opt, err := withSeed(secrets["nats.nkey"])
		if err != nil {
			return nil, fmt.Errorf("%w for nats.nkey: %s does not contain the NKey seed of a NATS user", ErrFile, cfg.NKey)
		}
		opts = append(opts, opt)
	}
	if cfg.User != "" {
		password := secretReloader(cfg.PasswordFile, secrets["nats.password_file"])
		opts = append(opts, nats.UserInfoHandler(func() (string, string) { return cfg.User, password() }))
	}
	if cfg.TokenFile != "" && !slices.ContainsFunc(cfg.URLs, hasUserInfo) {
		opts = append(opts, nats.TokenHandler(secretReloader(cfg.TokenFile, secrets["nats.token_file"])))
	}
	if t := cfg.TLS; t != nil {
		opts = append(opts, certificateOptions(t)...)
		opts = append(opts, nats.Secure())
		if t.HandshakeFirst {
			opts = append(opts, nats.TLSHandshakeFirst())
		}
	}
	for _, opt := range opts {
		if err := opt(new(nats.Options)); err != nil { // applying a certificate option reads its files
			return nil, fmt.Errorf("%w for nats.tls: %w", ErrFile, err)
		}
	}
	return opts, nil
}

// hasUserInfo reports whether a URL contains its own credentials. Those take precedence over a token file.
func hasUserInfo(url string) bool { return strings.Contains(url, "@") }

// secretReloader returns a function that rereads the secret at the given path, to be called for each connection
// attempt. While the file is unusable, as in the middle of a rotation, the function returns the last good secret. The
// second argument is the secret to start with.
func secretReloader(path, first string) func() string {
	var last atomic.Pointer[string]
	last.Store(&first)
	return func() string {
		if secret, err := readSecret(path); err == nil {
			last.Store(&secret)
		}
		return *last.Load()
	}
}

func tlsKeyPath(t *config.TLS) string {
	if t == nil {
		return ""
	}
	return t.Key
}

// readSecret returns the secret from a file, or from an environment variable if path is env:NAME, without surrounding
// white space. It fails if the secret is empty, or if the file's permissions are too open.
func readSecret(path string) (string, error) {
	if name, ok := variableOf(path); ok {
		return readVariable(name)
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return "", fileError(path, err)
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", path)
	case runtime.GOOS != "windows" && info.Mode().Perm()&forbiddenBits != 0:
		return "", fmt.Errorf("%s has mode %04o, so other users can access it. Run chmod 0400 on the file. In Kubernetes, set defaultMode 0400 on the secret's volume, or 0440 if the pod has an fsGroup", path, info.Mode().Perm())
	}
	b, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	secret := strings.TrimSpace(string(b))
	if secret == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return secret, nil
}
