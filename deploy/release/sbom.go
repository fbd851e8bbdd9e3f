package main

import (
	"io"
	"os"

	cdx "github.com/CycloneDX/cyclonedx-go"
	"github.com/CycloneDX/cyclonedx-gomod/pkg/generate/bin"
	"github.com/CycloneDX/cyclonedx-gomod/pkg/licensedetect/local"
	"github.com/rs/zerolog"
)

// sbom writes a CycloneDX software bill of materials, which lists the modules in the first platform's binary and their
// licences.
func (r *release) sbom() error {
	// The generator runs the go command to find the licences, so it needs the Go that has built the binary.
	if err := os.Setenv("GOTOOLCHAIN", r.toolchain); err != nil {
		return err
	}
	quiet := zerolog.Nop()
	generator, err := bin.NewGenerator(r.binary(r.platforms[0]), bin.WithIncludeStdlib(true), bin.WithLogger(quiet), bin.WithLicenseDetector(local.NewDetector(quiet)))
	if err != nil {
		return err
	}
	bom, err := generator.Generate()
	if err != nil {
		return err
	}
	return writeFile(r.file("fairlead_%s_sbom.cdx.json", r.version), func(w io.Writer) error {
		return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).Encode(bom)
	})
}
