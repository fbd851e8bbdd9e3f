package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestAVersionIsWrittenAsPythonWantsIt(t *testing.T) {
	for version, want := range map[string]string{
		"0.1.0":                               "0.1.0",
		"0.2.0-rc.1":                          "0.2.0rc1",
		"1.0.0-beta.2":                        "1.0.0b2",
		"0.0.0-20261217084853-8f2c96cedee7":   "0.0.0.dev20261217084853+8f2c96cedee7",
		"0.1.1-0.20261217084853-8f2c96cedee7": "0.1.1.dev20261217084853+8f2c96cedee7",
		"0.2.0-rc.1.0.20261217084853-8f2c96cedee7": "0.2.0rc1.dev20261217084853+8f2c96cedee7",
	} {
		if got := pythonVersion(version); got != want {
			t.Errorf("%s is written %s, want %s", version, got, want)
		}
	}
}

// The packages hold placeholder binaries here, which print their platform. deploy/check/release runs real ones.
func TestTheLanguagePackages(t *testing.T) {
	r := &release{source: filepath.Join(t.TempDir(), "source"), dist: t.TempDir(), version: "0.2.0-rc.1", time: time.Unix(1e9, 0)}
	r.platforms, _ = choosePlatforms("")
	check(t, clone(r.source))
	check(t, os.WriteFile(r.file(noticesName), []byte(placeholderNotices), 0o644))
	for _, p := range r.platforms {
		check(t, os.MkdirAll(filepath.Dir(r.binary(p)), 0o755))
		check(t, os.WriteFile(r.binary(p), []byte("#!/bin/sh\necho "+p.os+"/"+p.arch+` "$@"`), 0o755))
	}
	steps, err := r.languageSteps("")
	check(t, err)
	for _, s := range steps {
		check(t, s.do())
	}
	here := runtime.GOOS + "/" + runtime.GOARCH
	for name, c := range map[string]struct{ install, say, want string }{
		"pip": {
			`python3 -m pip install --no-index --find-links "$DIST" --pre --target . fairlead-bin fairlead-client`,
			`bin/fairlead; python3 -c "import fairlead_client as f, importlib.metadata as m; print(f.__version__, m.version('fairlead-client'), f.work.__name__)"`,
			here + "\n0.2.0rc1 0.2.0rc1 work\n",
		},
		"pip for other platforms": {
			`for p in macosx_14_0_arm64 musllinux_1_1_aarch64; do python3 -m pip install --no-index --find-links "$DIST" --pre --only-binary :all: --platform $p --target $p fairlead-bin; done`,
			`for p in *; do $p/bin/fairlead; done`, "darwin/arm64\nlinux/arm64\n",
		},
		"pip for a platform with an old name": {
			`for p in manylinux2014_x86_64 manylinux2014_aarch64; do python3 -m pip install --no-index --find-links "$DIST" --pre --only-binary :all: --platform $p --target $p fairlead-bin; done`,
			`for p in *; do $p/bin/fairlead; done`, "linux/arm64\nlinux/amd64\n",
		},
		"npm": {
			`npm install "$DIST"/fairlead-node-*.tgz "$DIST"/fairlead-bin-[0-9]*.tgz`,
			`node_modules/.bin/fairlead "a  b"; node -p "require('./node_modules/fairlead/package.json').version + ' ' + typeof require('fairlead').work"`,
			here + " a  b\n0.2.0-rc.1 function\n",
		},
		"npm with a lock file from another platform": {
			`npm install --os darwin --cpu arm64 "$DIST"/fairlead-bin-[0-9]*.tgz; rm -r node_modules; npm ci --omit optional --ignore-scripts
			mkdir mac; printf '#!/bin/sh\necho Darwin arm64' >mac/uname; chmod +x mac/uname`,
			`node_modules/.bin/fairlead; PATH=$PWD/mac:$PATH node_modules/.bin/fairlead`, here + "\ndarwin/arm64\n",
		},
		"npm's trusted publishing needs the repository": {
			`true`, `for p in "$DIST"/*.tgz; do tar -xzOf "$p" package/package.json | node -p 'JSON.parse(fs.readFileSync(0)).repository.url'; done`,
			strings.Repeat("git+https://github.com/fairlead/fairlead.git\n", 6),
		},
		"npm for one platform": {`npm install "$DIST"/fairlead-bin-$(node -p 'process.platform + "-" + process.arch')-*.tgz`, `node_modules/.bin/fairlead`, here + "\n"},
		"Yarn 4, with Plug'n'Play and with node_modules": {
			`npm install --offline=false --prefix .tools @yarnpkg/cli-dist@4.19.0
			for linker in pnp node-modules; do
				mkdir $linker; echo '{"scripts": {"agent": "fairlead"}}' >$linker/package.json
				printf 'nodeLinker: %s\nenableNetwork: false\nenableTelemetry: false\nglobalFolder: ../.global\n' $linker >$linker/.yarnrc.yml
				(cd $linker; ../.tools/node_modules/.bin/yarn add fairlead-bin@"$(echo "$DIST"/fairlead-bin-[0-9]*.tgz)")
			done`,
			`PATH=$PWD/.tools/node_modules/.bin:$PATH; for linker in *; do (cd $linker; yarn fairlead "a  b"; yarn agent run); done`,
			strings.Repeat(here+" a  b\n"+here+" run\n", 2),
		},
		"gem": {
			`gem install --local --no-document --bindir "$GEM_HOME/bin" "$DIST"/fairlead-0*.gem "$DIST"/*` + gemPlatforms[platform{runtime.GOOS, runtime.GOARCH}] + ".gem",
			`"$GEM_HOME/bin/fairlead" "a  b"; ruby -rfairlead -e 'puts Fairlead::VERSION'`, here + " a  b\n0.2.0.pre.rc.1\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "my app")
			check(t, os.Mkdir(dir, 0o755))
			run := func(script string) string {
				cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
				cmd.Dir, cmd.Env = dir, append(os.Environ(), "DIST="+r.dist, "GEM_HOME="+dir+"/gems", "npm_config_offline=true", "npm_config_cache="+t.TempDir())
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v\n%s", script, err, out)
				}
				return string(out)
			}
			if strings.HasPrefix(name, "npm") {
				run("echo {} >package.json")
			}
			run(c.install)
			if got := run(c.say); got != c.want {
				t.Errorf("it says %q, want %q", got, c.want)
			}
		})
	}
}
