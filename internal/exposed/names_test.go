package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// compile returns the packages "client" and "wire", which both have the given declarations.
func compile(t *testing.T, declarations string) (packages []*types.Package) {
	t.Helper()
	for _, name := range []string{"client", "wire"} {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "", "package "+name+";"+declarations, 0)
		if err != nil {
			t.Fatal(err)
		}
		p, err := new(types.Config).Check(module+name, files, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	return packages
}

func TestNewNamesCountOnlyOutsideTheSupportedPackages(t *testing.T) {
	released := compile(t, "type T struct{ Old int }")
	current := compile(t, "type T struct{ Old, Field, hidden int }; func (*T) Method() {}; const Constant, hidden = 1, 2")
	got, want := newNames(released, current, []string{"client"}), []string{"wire.Constant", "wire.T.Field", "wire.T.Method"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTheListHasExactlyTheNewNamesWithReasons(t *testing.T) {
	for name, row := range map[string]struct{ list, want string }{
		"complete":     {"# why\np.A\np.B\n", "<nil>"},
		"unlisted":     {"# why\np.A\n", "p.B is new"},
		"stale":        {"# why\np.A\np.B\np.C\n", "p.C is not such a name"},
		"no reason":    {"# why\np.A\n\np.B\n", "p.B has no reason"},
		"empty reason": {"#\np.A\np.B\n", "p.A has no reason"},
	} {
		if got := fmt.Sprint(checkList(row.list, []string{"p.A", "p.B"})); !strings.HasPrefix(got, row.want) {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}
