package settings

import (
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/spelling"
)

// suggestKey continues the error about an unknown key of a configuration file. name is the setting that the key would stand for, and written
// is the key with its section. A suggestion is spelled as it must be written at the same place.
func suggestKey(name, written string) string {
	section, key, nested := strings.Cut(written, ".")
	prefix, known := sections[section]
	if !nested || !known {
		key, prefix = name, ""
	}
	key = strings.TrimPrefix(key, prefix) // the section already says "peer-"
	if strings.TrimPrefix(key, "peer-") == "ca-file" {
		return fmt.Sprintf("; did you mean %q?", strings.TrimSuffix(key, "ca-file")+"trusted-ca-file") // its name since etcd 3.4
	}
	var keys []string
	for _, setting := range settingNames() {
		if k, ok := strings.CutPrefix(setting, prefix); ok {
			if k == key {
				return fmt.Sprintf("; did you mean %q?", k)
			}
			keys = append(keys, k)
		}
	}
	return spelling.Suggest(key, keys, "%q")
}
