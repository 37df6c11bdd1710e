package kv

import (
	"encoding/binary"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/script"
)

func encodeUTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// A transaction is the same one, whatever the editor that saved it made of its text.
func TestTxnFromAnyEditor(t *testing.T) {
	const transaction = "val(\"ü\") = \"😀\"\n\nput greeting \"hellö\"\n\n\n"
	read := func(text string) (txn, string, error) {
		var stderr strings.Builder
		run := program.New(strings.NewReader(text), &stderr, &stderr, nil, "")
		x, err := readTxn(run, func(string) {})
		return x, stderr.String(), err
	}
	want := txn{
		compares: []clientv3.Cmp{clientv3.Compare(clientv3.Value("ü"), "=", "😀")},
		success:  []clientv3.Op{clientv3.OpPut("greeting", "hellö")},
	}
	crlf := strings.ReplaceAll(transaction, "\n", "\r\n")
	for name, text := range map[string]string{
		"plain":                      transaction,
		"CRLF":                       crlf,
		"byte order mark":            script.MarkUTF8 + crlf,
		"UTF-16, little end first":   script.MarkLittle + encodeUTF16(crlf, binary.LittleEndian),
		"UTF-16, big end first":      script.MarkBig + encodeUTF16(transaction, binary.BigEndian),
		"UTF-16, half a letter more": script.MarkLittle + encodeUTF16(transaction, binary.LittleEndian) + "\n",
	} {
		got, stderr, err := read(text)
		if err != nil || stderr != "" || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v, %q", name, got, err, stderr)
		}
	}
	for cause, text := range map[string]string{
		"CR line endings, for example after \"a\"":       "a\rb\r",
		"CR line endings, for example after \"put a b\"": "\rput a b\r\r",
		"without a byte order mark":                      encodeUTF16(transaction, binary.LittleEndian),
		"no-break space (U+00A0) after":                  "\nput\u00a0a b\n\n\n",
		"escape sequences":                               "\n\x1b[31mput a b\n\n\n",
	} {
		_, _, err := read(text)
		var f *exit.Error
		if !errors.As(err, &f) || !strings.Contains(strings.Join(f.Hints, "\n"), cause) {
			t.Errorf("%q: %v with hints %q, want %q", text, err, f.Hints, cause)
		}
	}
}

// FuzzTxn feeds whole transactions to the parser. Whatever a script contains, it is an error or a transaction.
func FuzzTxn(f *testing.F) {
	f.Add("mod(\"a\") > \"0\"\n\nput a \"b\\n\" --lease 1f\nget a b --limit 3\ndel a --prefix\n\n\n")
	f.Add("val(\"a\") != \"\\x00\"\nlease(`a`) < \"zz\"\n\n\n\n")
	f.Add("\nput 'a' \"\nget --help x\n\n\n")
	f.Add("\nget a b --prefix\nget a --prefix --from-key\n\n\n")
	f.Fuzz(func(t *testing.T, script string) {
		var stderr strings.Builder
		run := program.New(strings.NewReader(script), &stderr, &stderr, nil, "")
		if _, err := readTxn(run, func(string) {}); err != nil && exit.Report(&stderr, err) == 0 {
			t.Errorf("an error without exit code: %v", err)
		}
	})
}
