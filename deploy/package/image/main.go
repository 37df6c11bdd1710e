// Command image turns the output of `docker save` into a reproducible file for `docker load`. It sets the architecture, because Docker's
// classic builder labels every image with the host's architecture. It also sets all timestamps to UNIX-TIME and removes the IDs of the build.
//
//	docker save IMAGE | image ARCHITECTURE NAME UNIX-TIME FILE
package main

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: docker save IMAGE | image ARCHITECTURE NAME UNIX-TIME FILE")
		os.Exit(2)
	}
	if err := convert(os.Stdin, os.Args[1], os.Args[2], os.Args[3], os.Args[4]); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func convert(in io.Reader, architecture, called, unixTime, path string) error {
	seconds, err := strconv.ParseInt(unixTime, 10, 64)
	if err != nil {
		return err
	}
	ref, err := name.NewTag(called)
	if err != nil {
		return err
	}
	saved, err := os.CreateTemp("", "image-") // it is read in no order
	if err != nil {
		return err
	}
	defer os.Remove(saved.Name())
	defer saved.Close()
	if _, err := io.Copy(saved, in); err != nil {
		return fmt.Errorf("read the image: %w", err)
	}
	img, err := tarball.ImageFromPath(saved.Name(), nil)
	if err != nil {
		return fmt.Errorf("read the image: %w", err)
	}
	if img, err = mutate.Time(img, time.Unix(seconds, 0).UTC()); err != nil {
		return fmt.Errorf("set the image's timestamps: %w", err)
	}
	config, err := img.ConfigFile()
	if err != nil {
		return fmt.Errorf("read the image's configuration: %w", err)
	}
	config = config.DeepCopy()
	config.Architecture = architecture
	config.Config.Image, config.Config.Hostname, config.History = "", "", nil
	if img, err = mutate.ConfigFile(img, config); err != nil {
		return fmt.Errorf("change the image's configuration: %w", err)
	}
	to, err := os.Create(path)
	if err != nil {
		return err
	}
	packed := gzip.NewWriter(to)
	if err := errors.Join(tarball.Write(ref, img, packed), packed.Close(), to.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
