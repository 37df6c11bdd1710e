// Package logrotation implements --enable-log-rotation and --log-rotation-config-json.
package logrotation

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"gopkg.in/natefinch/lumberjack.v2"
)

// Limits is the value of --log-rotation-config-json. Its keys are the field names, in any case.
type Limits struct {
	MaxSize    int  // size in MiB at which a file is rotated; 0 means 100
	MaxAge     int  // days to keep rotated files; 0 means no limit
	MaxBackups int  // number of rotated files to keep; 0 means no limit
	LocalTime  bool // name rotated files by local time instead of UTC
	Compress   bool // compress rotated files with gzip
}

var keys = []string{"maxsize", "maxage", "maxbackups", "localtime", "compress"}

// Parse reads a JSON object. An empty text means the defaults. Unknown keys are not an error, as in etcd, and are returned for a warning.
func Parse(text string) (limits Limits, unknown []string, err error) {
	if text == "" {
		return Limits{}, nil, nil
	}
	var object map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &object) != nil {
		return Limits{}, nil, errors.New(`expected a JSON object, such as {"maxsize": 100, "maxbackups": 5}`)
	}
	if json.Unmarshal([]byte(text), &limits) != nil {
		return Limits{}, nil, errors.New("maxsize, maxage and maxbackups must be integers, and localtime and compress must be true or false")
	}
	for _, n := range []int{limits.MaxSize, limits.MaxAge, limits.MaxBackups} {
		if n < 0 || n > maxLimit {
			return Limits{}, nil, fmt.Errorf("maxsize, maxage and maxbackups must be between 0 and %d", maxLimit)
		}
	}
	unknown = slices.DeleteFunc(slices.Sorted(maps.Keys(object)), func(key string) bool { return slices.Contains(keys, strings.ToLower(key)) })
	return limits, unknown, nil
}

// maxLimit is far above any useful limit. A much larger maxage overflows time.Duration, and every rotated file would be deleted.
const maxLimit = math.MaxUint16

// Applies reports whether an entry of --log-outputs can be rotated: it is a regular file, or does not exist yet. Rotation renames the file,
// which must not happen to /dev/stdout, a named pipe or a symbolic link.
func Applies(output string) bool {
	if output == "stderr" || output == "stdout" || output == "default" {
		return false
	}
	info, err := os.Lstat(output)
	return err != nil || info.Mode().IsRegular()
}

// Open opens a file to append to, and creates its directory if necessary.
func Open(path string, limits Limits) (io.WriteCloser, error) {
	file := &lumberjack.Logger{
		Filename: path, MaxSize: limits.MaxSize, MaxAge: limits.MaxAge, MaxBackups: limits.MaxBackups,
		LocalTime: limits.LocalTime, Compress: limits.Compress,
	}
	if _, err := file.Write(nil); err != nil { // lumberjack opens the file at the first write
		return nil, err
	}
	return file, nil
}
