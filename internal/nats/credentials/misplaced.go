package credentials

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// A setting may hold the secret itself by mistake, as in password_file: ${PW}. An error therefore shows the setting's
// value only if that value is evidently a path or the name of a variable.

// envNamePattern matches conventional names of environment variables. The length limit excludes NKey seeds, which have
// 58 capitals and digits.
var envNamePattern = regexp.MustCompile(`^[A-Z_][A-Z0-9_]{0,47}$`)

// fileError removes the path from the error of reading a file, because the user might have configured the secret itself
// in place of a path. It returns err unchanged if the value is evidently a path. That is the case if the file exists,
// or if its parent folder exists and is neither "." nor "/".
func fileError(path string, err error) error {
	failure, ok := errors.AsType[*fs.PathError](err)
	if folder := filepath.Dir(path); !ok || exists(path) || folder != "." && folder != "/" && exists(folder) {
		return err
	}
	const hidden = "the value is not shown, because it may be the secret itself"
	if name := variableHolding(path); name != "" {
		return fmt.Errorf("%w (%s): if the variable %s holds the secret and not a path, write env:%[3]s instead of ${%[3]s}", failure.Err, hidden, name)
	}
	return fmt.Errorf("%w (%s): write the path of a file, or env:NAME for an environment variable", failure.Err, hidden)
}

// unsetError returns the error for an environment variable that is not set. The error omits the variable's name if the
// user might have configured the secret itself in place of a name.
func unsetError(name string) error {
	if holder := variableHolding(name); holder != "" {
		return fmt.Errorf("env: is followed by the value of the variable %s, and no variable of that name is set: write env:%[1]s instead of env:${%[1]s}", holder)
	}
	if !envNamePattern.MatchString(name) {
		return errors.New("the environment variable after env: is not set, or is empty (its name is not shown, because it may be the secret itself)")
	}
	return fmt.Errorf("the environment variable %q is not set, or is empty", name)
}

// variableHolding returns the name of an environment variable that has this value, or "" if there is none.
func variableHolding(value string) string {
	for _, entry := range os.Environ() {
		if name, held, _ := strings.Cut(entry, "="); held == value && value != "" {
			return name
		}
	}
	return ""
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
