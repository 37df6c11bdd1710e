// Command pack writes the archives, the compressed manual pages and the checksums of a release. Unlike tar, gzip and sha256sum, it has the
// same options and the same output on every system. Run it in the root of the repository. All timestamps are SOURCE_DATE_EPOCH, or 1970
// if that environment variable is not set.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
)

const usage = `usage:
  pack man DIRECTORY                                compress the manual pages in DIRECTORY
  pack programs VERSION OS CPU PROGRAMS SHARED DIST write the archive of a platform; SHARED has the directories man and completion
  pack collection VERSION DIST                      write the Ansible collection
  pack checksums DIST                               write SHA256SUMS for the files in DIST`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	seconds, err := strconv.ParseInt(cmp.Or(os.Getenv("SOURCE_DATE_EPOCH"), "0"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	at := time.Unix(seconds, 0).UTC()
	switch {
	case len(args) == 2 && args[0] == "man":
		return compressPages(args[1], at)
	case len(args) == 7 && args[0] == "programs":
		return packPrograms(args[1], args[2], args[3], args[4], args[5], args[6], at)
	case len(args) == 3 && args[0] == "collection":
		return packCollection(args[1], args[2], at)
	case len(args) == 2 && args[0] == "checksums":
		return writeChecksums(args[1])
	}
	return errors.New(usage)
}
