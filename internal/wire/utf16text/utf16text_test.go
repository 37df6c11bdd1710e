package utf16text

import "testing"

func TestDecode(t *testing.T) {
	for _, c := range []struct{ name, data, want string }{
		{"little endian", "\xff\xfea\x00\xe4\x00", "\ufeffaä"},
		{"big endian", "\xfe\xff\x00a\x00\xe4", "\ufeffaä"},
		{"surrogate pair", "\xfe\xff\xd8\x34\xdd\x1e", "\ufeff\U0001d11e"},
		{"unpaired surrogate", "\xfe\xff\xd8\x34\x00\n", "\ufeff\ufffd\n"},
		{"odd byte at the end", "\xff\xfea\x00\n", "\ufeffa"},
	} {
		if got := Decode([]byte(c.data), ByteOrder([]byte(c.data))); string(got) != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	for _, data := range []string{"", "\xff", "a\x00", "\ufeffa"} {
		if order := ByteOrder([]byte(data)); order != nil {
			t.Errorf("%q has the byte order %v", data, order)
		}
	}
}
