package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"time"
)

// entry is a file or a folder in an archive. Its content is read from path if that is set, and is data otherwise.
type entry struct {
	name string // ends with / for a folder
	path string
	data []byte
	mode int64
	uid  int // also used as the group id
}

// writeTar writes entries to w as a tar archive, with t as every modification time. The output is reproducible.
func writeTar(w io.Writer, t time.Time, entries []entry) error {
	archive := tar.NewWriter(w)
	for _, e := range entries {
		if e.path != "" {
			data, err := os.ReadFile(e.path)
			if err != nil {
				return err
			}
			e.data = data
		}
		header := &tar.Header{Name: e.name, Mode: e.mode, Size: int64(len(e.data)), ModTime: t, Uid: e.uid, Gid: e.uid, Typeflag: tar.TypeReg}
		if e.name[len(e.name)-1] == '/' {
			header.Typeflag = tar.TypeDir
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(e.data); err != nil {
			return err
		}
	}
	return archive.Close()
}

func writeTarGz(file string, t time.Time, entries []entry) error {
	return writeFile(file, func(w io.Writer) error {
		packed := gzip.NewWriter(w)
		return errors.Join(writeTar(packed, t, entries), packed.Close())
	})
}

func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}
