package main

import (
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
)

// checkNewNames compares the module in the working folder with the release in releaseDir. It fails unless the file at listPath
// lists exactly the names that are new outside the supported packages.
func checkNewNames(listPath, releaseDir string, supported []string) error {
	list, err := os.ReadFile(listPath)
	if err != nil {
		return err
	}
	released, err := loadPublic(releaseDir)
	if err != nil {
		return err
	}
	current, err := loadPublic(".")
	if err != nil {
		return err
	}
	if err := checkList(string(list), newNames(released, current, supported)); err != nil {
		return fmt.Errorf("%s does not match the new names in the packages that are not meant for use:\n%w", listPath, err)
	}
	return nil
}

// newNames returns the names that current has gained outside the supported packages.
func newNames(released, current []*types.Package, supported []string) []string {
	others := slices.DeleteFunc(slices.Clone(current), func(p *types.Package) bool { return slices.Contains(supported, folderOf(p)) })
	old := exportedNames(released)
	return slices.DeleteFunc(exportedNames(others), func(name string) bool { return slices.Contains(old, name) })
}

func folderOf(p *types.Package) string { return strings.TrimPrefix(p.Path(), module) }

// exportedNames returns the sorted names that a release would freeze, as FOLDER.Name or FOLDER.Type.Member. The folder of an
// exposed internal type is just "internal", so that a move adds no name.
func exportedNames(packages []*types.Package) (names []string) {
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				names = append(names, folderOf(p)+"."+name)
			}
		}
	}
	names = append(names, walkPackages(packages).memberNames(packages)...)
	slices.Sort(names)
	return slices.Compact(names)
}

// memberNames names the members of the visited types that are internal, or declared in one of packages.
func (w *walker) memberNames(packages []*types.Package) (names []string) {
	for _, t := range w.named {
		folder := folderOf(t.Obj().Pkg())
		if isInternal(t.Obj().Pkg().Path()) {
			folder = "internal"
		} else if !slices.Contains(packages, t.Obj().Pkg()) {
			continue
		}
		for _, member := range exportedMembers(t) {
			names = append(names, folder+"."+t.Obj().Name()+"."+member.Name())
		}
	}
	return names
}

// checkList reports every difference between the added names and a list. The list's groups are separated by empty lines. Each
// has a comment with its reason, and then one name a line.
func checkList(list string, added []string) error {
	var problems []error
	listed, hasReason := map[string]bool{}, false
	for line := range strings.Lines(list) {
		switch line = strings.TrimSpace(line); {
		case line == "":
			hasReason = false
		case strings.HasPrefix(line, "#"):
			hasReason = hasReason || line != "#"
		default:
			listed[line] = true
			if !slices.Contains(added, line) {
				problems = append(problems, fmt.Errorf("%s is not such a name: remove it from the list", line))
			} else if !hasReason {
				problems = append(problems, fmt.Errorf("%s has no reason: begin its group with a comment", line))
			}
		}
	}
	for _, name := range added {
		if !listed[name] {
			problems = append(problems, fmt.Errorf("%s is new: keep it out of the public packages, or list it with a reason", name))
		}
	}
	return errors.Join(problems...)
}
