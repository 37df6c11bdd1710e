package settings

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

// Files as editors, web pages and chats leave them.
func TestFilesAsSaved(t *testing.T) {
	const plain = "# K\u00fcche\nname: n1\nlog-level: debug\n"
	utf16Text := func(order binary.AppendByteOrder, text string) string {
		var data []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			data = order.AppendUint16(data, unit)
		}
		return string(data)
	}
	for _, c := range []struct{ name, text, want string }{
		{"plain", plain, ""},
		{"byte order mark", "\ufeff" + plain, ""},
		{"UTF-16, little endian", utf16Text(binary.LittleEndian, "\ufeff"+plain), ""},
		{"UTF-16, big endian", utf16Text(binary.BigEndian, "\ufeff"+plain), ""},
		{"UTF-16 without a mark", utf16Text(binary.LittleEndian, plain), ""},
		{"Windows line ends", strings.ReplaceAll(plain, "\n", "\r\n"), ""},
		{"no-break spaces behind keys", strings.ReplaceAll(plain, ": ", ":\u00a0"), ""},
		{"no-break spaces before colons", strings.ReplaceAll(plain, ": ", "\u00a0: "), ""},
		{"tabs before keys", "\tname: n1\n\tlog-level: debug\n", ""},
		{"tabs and spaces", "socket-options:\n\treuse-port: false\n  reuse-address: true\n",
			"read --config-file PATH: yaml: line 2: found character that cannot start any token; indent with spaces instead of tabs"},
		{"comment directly after a quote, which yaml/v4 rejects", "name: 'n1'# first\nlog-level: debug\n", ""},
		{"Markdown fence", "```yaml\n" + plain + "```\n", ""},
		{"end of file of DOS", plain + "\x1a", ""},
		{"legacy code page in a comment", "# K\xfcche\nname: n1\nlog-level: debug\n", ""},
		{"legacy code page in a value", "name: n1\nlog-level: debug\ndata-dir: /k\xfcche\n",
			"PATH:3: byte 0xfc is not valid UTF-8: save the file as UTF-8"},
		{"equals sign", "name: n1\nlog-level=debug\ncors: '*'\n", `PATH:2: "log-level=debug" must be "log-level: debug"`},
		{"only equals signs", "name=n1\nlog-level=debug\n", `PATH:1: "name=n1" must be "name: n1"`},
		{"no space behind a colon", "name: n1\nlisten-peer-urls:http://a:1\ncors: '*'\n",
			`PATH:2: "listen-peer-urls:http://a:1" must be "listen-peer-urls: http://a:1"`},
		{"mistake behind a fence", "```\nnam: n1\n```\n", `PATH:2: unknown key "nam"; did you mean "name"?`},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := writeConfig(t, c.text)
			cfg, _, err := loadArgs([]string{"--config-file", path}, nil)
			if got := strings.ReplaceAll(errorText(err), path, "PATH"); got != c.want {
				t.Fatalf("got  %s\nwant %s", got, c.want)
			}
			if err == nil && (cfg.Name != "n1" || cfg.LogLevel != "debug") {
				t.Errorf("name %q, log-level %q", cfg.Name, cfg.LogLevel)
			}
		})
	}
}
