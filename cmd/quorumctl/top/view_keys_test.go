package top

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"testing"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

func TestKeysComeInPages(t *testing.T) {
	const all, page = 100_000, 1000
	pages := 0
	asUser(t, options{view: ofKeys}, uiapi.Capabilities{}, func(_ context.Context, _ string, request []byte) any {
		var q uiapi.ListRequest
		if err := json.Unmarshal(request, &q); err != nil {
			return err
		}
		if len(q.Folder) == 0 {
			return uiapi.Listing{Entries: []uiapi.Entry{{Key: []byte(hostile)}, {Key: []byte("many/"), Folder: true, Count: all}, {Key: []byte("\xff")}}}
		}
		pages++
		var l uiapi.Listing
		from, _ := strconv.Atoi(string(q.From))
		for i := range page {
			l.Entries = append(l.Entries, uiapi.Entry{Key: fmt.Appendf(nil, "many/%06d", from+i)})
		}
		if from+page < all {
			l.Next = fmt.Append(nil, from+page)
		}
		return l
	}, func(u *user) {
		u.sees("> "+tamed, "100000 keys", `\xff`)
		u.press(keyDown, keyEnter, keyPageDown).sees("> 000008", "9/1000+")
		if pages != 1 {
			t.Errorf("%d pages for the first screens", pages)
		}
		for range page / 8 {
			u.press(keyPageDown)
		}
		u.sees("> 001008", "/2000+")
		u.press("r").sees("> 001008")
		u.press(keyEnd).sees("> 099999", "100000/100000\n")
		u.press(keyLeft).sees("> many/")
	})
}

func TestKeysOfAUserWithFewRights(t *testing.T) {
	asUser(t, options{view: ofKeys, key: "shop/eu/"}, uiapi.Capabilities{}, func(_ context.Context, _ string, request []byte) any {
		var q uiapi.ListRequest
		if err := json.Unmarshal(request, &q); err != nil {
			return err
		}
		switch string(q.Folder) + "|" + string(q.Within.First) {
		case "|":
			return uiapi.Listing{Entries: []uiapi.Entry{
				{Key: []byte("a"), Folder: true, Within: &uiapi.Range{First: []byte("a"), End: []byte("m")}},
				{Key: []byte("shop/eu/"), Folder: true, Within: &uiapi.Range{First: []byte("shop/eu/"), End: []byte("shop/eu0")}},
			}}
		case "|a":
			return uiapi.Listing{Entries: []uiapi.Entry{{Key: []byte("kiwi")}}}
		case "shop/eu/|":
			return uiapi.Listing{Entries: []uiapi.Entry{{Key: []byte("shop/eu/cart")}}}
		}
		return denied
	}, func(u *user) {
		u.sees("> cart")
		u.press(keyLeft).sees("All keys", "> shop/eu/", "!denied")
		u.press(keyUp, keyEnter).sees("a up to m", "> kiwi")
		u.press("/", "quiet/", keyEnter).sees("cannot be listed: permission denied")
	})
}

func TestKeyAndItsHistory(t *testing.T) {
	asUser(t, options{view: ofKeys, key: "app"}, uiapi.Capabilities{}, func(_ context.Context, _ string, request []byte) any {
		var q struct{ Revision int64 }
		if err := json.Unmarshal(request, &q); err != nil {
			return err
		}
		if q.Revision == 0 {
			return uiapi.History{More: 8, Versions: []uiapi.KeyVersion{{Revision: 9, Version: 3, Value: []byte("{\"n\":3,\"s\":\"\u009b\"}")}}}
		}
		return uiapi.History{Lost: true, Versions: []uiapi.KeyVersion{
			{Revision: 8, Version: 2, Value: []byte("{\"n\":2,\"s\":\"\u009b\"}")}, {Revision: 7, Version: 1, Value: []byte(hostile)},
		}}
	}, func(u *user) {
		u.sees("version 3, written at revision 9", "\n  \"n\": 3,\n", `\u009b`)
		u.press("f").sees(`{"n":3,"s":"\u009b"}`)
		u.press("ff").sees("00000000  7b 22 6e")
		u.press("fh").sees("Revision 9", `-   "n": 2,`, `+   "n": 3,`, `    "s": `)
		u.press("f", keyEnd).sees(tamed, "were compacted")
	})
}

func TestSecretIsHiddenUntilAskedFor(t *testing.T) {
	asUser(t, options{view: ofKeys, key: "s"}, uiapi.Capabilities{}, func(_ context.Context, path string, _ []byte) any {
		if path == "keys" {
			return uiapi.Listing{Entries: []uiapi.Entry{{Key: []byte("s")}}}
		}
		return uiapi.History{Versions: []uiapi.KeyVersion{{Value: secret("swordfish")}, {Value: secret("hunter2")}}}
	}, func(u *user) {
		for range formatNames {
			u.press("f").sees("password: (hidden)", "!swordfish")
			u.press("h").sees("differ only in parts that are not shown", "!swordfish", "!hunter2")
			u.press("h")
		}
		u.press("s").sees("password: swordfish")
		u.press("h").sees("-   password: hunter2")
		u.press(keyLeft, keyLeft, keyEnter).sees("password: (hidden)")
	})
}
