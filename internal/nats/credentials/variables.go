package credentials

import (
	"os"
	"strings"

	"github.com/fairlead/fairlead/internal/base/textfile"
)

// variablePrefix marks a setting that names an environment variable in place of a file, as in env:NATS_CREDS. The configuration then
// holds only the name, so printing it cannot reveal the secret.
const variablePrefix = "env:"

// readVariable returns the value of an environment variable, without the white space around it.
func readVariable(name string) (string, error) {
	value := strings.TrimSpace(os.Getenv(name))
	if value == "" {
		return "", unsetError(name)
	}
	return value, nil
}

// readPEM reads a certificate or a key from a file or an environment variable.
func readPEM(path string) ([]byte, error) {
	if name, ok := variableOf(path); ok {
		text, err := readVariable(name)
		return []byte(text), err
	}
	text, err := textfile.Read(path)
	return text, fileError(path, err)
}

// variableOf returns NAME if a setting has the form env:NAME.
func variableOf(setting string) (name string, ok bool) {
	return strings.CutPrefix(setting, variablePrefix)
}
