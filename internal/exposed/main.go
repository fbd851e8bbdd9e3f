// Command exposed lists the exported members of the internal types that a module's public packages expose.
//
// A program cannot import an internal type, but it can use the type's fields and methods when an exported function or field gives it a
// value. Those members are therefore released API, although apidiff does not compare them. .ci/apidiff compares this list instead.
//
// Usage:
//
//	go run ./internal/exposed MODULE_FOLDER
//
// Each line names one member and its type. Internal types appear without their package, so that the list survives a move.
//
//	go run ./internal/exposed --new-names LIST RELEASE_FOLDER [SUPPORTED_PACKAGE ...]
//
// This form fails unless the file LIST gives a reason for each name that the other public packages have gained since a release.
package main

import (
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const module = "github.com/fairlead/fairlead/"

func main() {
	log.SetFlags(0)
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 1:
		err = printMembers(args[0])
	case len(args) >= 3 && args[0] == "--new-names":
		err = checkNewNames(args[1], args[2], args[3:])
	default:
		err = errors.New("usage: exposed MODULE_FOLDER, or exposed --new-names LIST RELEASE_FOLDER [SUPPORTED_PACKAGE ...]")
	}
	if err != nil {
		log.Fatal(err)
	}
}

func printMembers(dir string) error {
	packages, err := loadPublic(dir)
	if err != nil {
		return err
	}
	lines := walkPackages(packages).lines
	slices.Sort(lines)
	fmt.Fprintln(os.Stdout, strings.Join(slices.Compact(lines), "\n"))
	return nil
}

// loadPublic compiles the module in dir, and returns the packages that other modules can import.
func loadPublic(dir string) ([]*types.Package, error) {
	list := exec.Command("go", "list", "-deps", "-export", "-f", "{{.ImportPath}}\t{{.Name}}\t{{.Export}}", "./...")
	list.Dir, list.Stderr = dir, os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, err
	}
	archives := map[string]string{}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(archives[path]) })
	var packages []*types.Package
	for line := range strings.Lines(string(out)) { // dependencies come first
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		path, name, archive := fields[0], fields[1], fields[2]
		archives[path] = archive
		if strings.HasPrefix(path, module) && !isInternal(path) && name != "main" && archive != "" {
			p, err := compiled.Import(path)
			if err != nil {
				return nil, err
			}
			packages = append(packages, p)
		}
	}
	if len(packages) == 0 {
		return nil, errors.New("the folder has no public package of " + module)
	}
	return packages, nil
}

func isInternal(path string) bool { return strings.Contains(path, "/internal/") }

// walker visits every type of the module that a program can reach from the exported names.
type walker struct {
	seen  map[types.Type]bool
	named []*types.Named // the module's own types
	lines []string
}

func walkPackages(packages []*types.Package) *walker {
	w := &walker{seen: map[types.Type]bool{}}
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				w.walk(p.Scope().Lookup(name).Type())
			}
		}
	}
	return w
}

func (w *walker) walk(t types.Type) {
	t = types.Unalias(t)
	if w.seen[t] {
		return
	}
	w.seen[t] = true
	switch t := t.(type) {
	case *types.Named:
		w.walkNamed(t)
	case *types.Map:
		w.walk(t.Key())
		w.walk(t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		w.walk(t.Elem())
	case *types.Signature:
		for _, v := range slices.Concat(slices.Collect(t.Params().Variables()), slices.Collect(t.Results().Variables())) {
			w.walk(v.Type())
		}
	case *types.Struct, *types.Interface:
		for _, member := range exportedMembers(t) {
			w.walk(member.Type())
		}
	}
}

func (w *walker) walkNamed(t *types.Named) {
	for argument := range t.TypeArgs().Types() {
		w.walk(argument)
	}
	p := t.Obj().Pkg()
	if p == nil || !strings.HasPrefix(p.Path(), module) {
		return
	}
	w.named = append(w.named, t)
	w.walk(t.Underlying())
	for _, member := range exportedMembers(t) {
		if isInternal(p.Path()) {
			w.lines = append(w.lines, t.Obj().Name()+"."+member.Name()+" "+describe(member.Type()))
		}
		w.walk(member.Type())
	}
}

// exportedMembers returns the exported methods and fields of t, including those of the types that it embeds.
func exportedMembers(t types.Type) (members []types.Object) {
	receiver := t
	if !types.IsInterface(t) {
		receiver = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(receiver).Methods() {
		members = append(members, method.Obj())
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for field := range s.Fields() {
			members = append(members, field)
			if _, isStruct := field.Type().Underlying().(*types.Struct); field.Embedded() && isStruct {
				members = append(members, exportedMembers(field.Type())...)
			}
		}
	}
	return slices.DeleteFunc(members, func(o types.Object) bool { return !o.Exported() })
}

// describe formats a type for comparison between versions. It omits parameter names and the names of internal packages,
// because callers do not depend on them.
func describe(t types.Type) string {
	if f, ok := t.(*types.Signature); ok {
		t = types.NewSignatureType(nil, nil, nil, withoutNames(f.Params()), withoutNames(f.Results()), f.Variadic())
	}
	return types.TypeString(t, func(p *types.Package) string {
		if isInternal(p.Path()) {
			return ""
		}
		return p.Name()
	})
}

func withoutNames(list *types.Tuple) *types.Tuple {
	var unnamed []*types.Var
	for v := range list.Variables() {
		unnamed = append(unnamed, types.NewParam(token.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(unnamed...)
}
