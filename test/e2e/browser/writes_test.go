package browser

import (
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/encoding/protowire"
)

// press clicks the button with that text inside what a selector finds.
func (p *page) press(t *testing.T, in, text string) {
	t.Helper()
	find := fmt.Sprintf(`[...document.querySelectorAll(%s)].find((button) => button.textContent === %s && !button.disabled)`, quoted(in+" button"), quoted(text))
	p.await(t, find)
	evaluate[any](t, p, find+`.click()`)
}

// enter types text into a field, as far as scripts can tell.
func (p *page) enter(t *testing.T, selector, text string) {
	t.Helper()
	p.await(t, fmt.Sprintf(`document.querySelector(%s)`, quoted(selector)))
	evaluate[any](t, p, fmt.Sprintf(`(() => {
		const field = document.querySelector(%s);
		field.value = %s;
		field.dispatchEvent(new Event("input", {bubbles: true}));
	})()`, quoted(selector), quoted(text)))
}

// TestKeysChange: with --ui-writes somebody creates, changes and deletes keys, and never what he has not seen.
func TestKeysChange(t *testing.T) {
	c, _, p := startPage(t, 1, "--ui-writes")
	client, ctx := c.Client(), t.Context()
	value := func(key string) string {
		t.Helper()
		r, err := client.Get(ctx, key)
		if err != nil {
			t.Fatal(err)
		}
		if len(r.Kvs) == 0 {
			return "(none)"
		}
		return string(r.Kvs[0].Value)
	}
	check := func(key, want string) {
		t.Helper()
		if got := value(key); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}

	evaluate[any](t, p, `location.hash = "keys"`)
	p.press(t, "#view-keys", "New key")
	p.enter(t, "dialog input", "shop/price")
	p.enter(t, "dialog textarea", "7 €")
	p.press(t, "dialog", "Continue")
	p.await(t, `document.querySelector("dialog h2")?.textContent === "Create shop/price?"`)
	check("shop/price", "(none)")
	p.press(t, "dialog", "Create key")
	p.await(t, says("key", "shop/price"))
	check("shop/price", "7 €")

	p.press(t, "#key", "Change")
	p.enter(t, "#draft", "8 €")
	p.press(t, "#key", "Save")
	p.await(t, `document.querySelector("dialog h2")?.textContent === "Change shop/price?"`)
	p.screenshots(t, "change")
	if _, err := client.Put(ctx, "shop/price", "100 €"); err != nil { // somebody else is faster
		t.Fatal(err)
	}
	p.press(t, "dialog", "Change key")
	p.await(t, `document.querySelector("dialog .error")?.textContent.includes("was changed")`)
	check("shop/price", "100 €")
	p.press(t, "dialog", "Cancel")
	p.press(t, "#key", "Save") // what is written over is seen first
	p.await(t, `document.querySelector("dialog del")?.textContent.includes("100 €")`)
	p.press(t, "dialog", "Change key")
	p.await(t, `!document.querySelector("dialog") && document.querySelector("#key pre")?.textContent === "8 €"`)
	check("shop/price", "8 €")

	p.press(t, "#key", "Delete")
	p.await(t, `document.querySelector("dialog h2")?.textContent === "Delete shop/price?"`)
	p.press(t, "dialog", "Delete key")
	p.await(t, says("key", "This key does not exist."))
	check("shop/price", "(none)")

	lease, err := client.Grant(ctx, 600)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Put(ctx, "session/1", "", clientv3.WithLease(lease.ID)); err != nil {
		t.Fatal(err)
	}
	evaluate[any](t, p, `location.hash = "clients"`)
	p.press(t, "#leases", "Revoke")
	p.await(t, `document.querySelector("dialog")?.textContent.includes("session/1")`)
	p.press(t, "dialog", "Revoke lease")
	p.await(t, says("leases", "There are no leases."))
	check("session/1", "(none)")
}

// message encodes fields of protobuf: numbers with texts or other messages.
func message(fields ...any) (encoded []byte) {
	for i := 0; i < len(fields); i += 2 {
		encoded = protowire.AppendTag(encoded, protowire.Number(fields[i].(int)), protowire.BytesType)
		switch value := fields[i+1].(type) {
		case string:
			encoded = protowire.AppendString(encoded, value)
		case []byte:
			encoded = protowire.AppendBytes(encoded, value)
		}
	}
	return encoded
}

// TestKubernetesObjects: what API servers store is shown with the names of its fields, and a Secret's values only to whoever asks for them. A page
// that may not change keys has nothing to do so with.
func TestKubernetesObjects(t *testing.T) {
	c, _, p := startPage(t, 1)
	object := func(apiVersion, kind string, content []byte) string {
		return "k8s\x00" + string(message(1, message(1, apiVersion, 2, kind), 2, content))
	}
	const password = "hunter2"
	applied := message(1, "kubectl.kubernetes.io/last-applied-configuration", 2, `{"stringData":{"password":"`+password+`"}}`)
	for key, stored := range map[string]string{
		"/registry/pods/default/web": object("v1", "Pod", message(1, message(1, "web", 3, "default"), 2, message(2, message(1, "nginx", 2, "nginx:1.29")))),
		"/registry/secrets/default/db": object("v1", "Secret",
			message(1, message(1, "db", 12, applied), 2, message(1, "password", 2, password), 3, "Opaque")),
		"/registry/secrets/default/json": `{"apiVersion": "v1", "kind": "Secret", "stringData": {"password": "` + password + `"}}`,
	} {
		if _, err := c.Client().Put(t.Context(), key, stored); err != nil {
			t.Fatal(err)
		}
	}
	evaluate[any](t, p, `location.hash = "keys"`)
	for _, folder := range []string{"/registry/", "pods/", "default/", "web"} {
		p.openEntry(t, folder)
	}
	p.await(t, says("key", "kind: Pod")+" && "+says("key", "containers:\n  - name: nginx\n    image: nginx:1.29"))
	if evaluate[bool](t, p, `document.querySelector("#key .harmful") !== null || !document.getElementById("new-key").hidden`) {
		t.Error("a page that only reads offers to change keys")
	}
	evaluate[any](t, p, `document.querySelectorAll("#keys-path button")[1].click()`)
	p.openEntry(t, "secrets/")
	p.openEntry(t, "default/")
	for _, secret := range []string{"db", "json"} {
		p.openEntry(t, secret)
		p.await(t, says("key", "/"+secret)+" && "+says("key", "password: (hidden)"))
		for _, format := range []string{"text", "json", "hex"} {
			evaluate[any](t, p, `document.querySelector("input[value=`+format+`]").click()`)
			if text := p.text(t); !evaluate[bool](t, p, says("key", "password: (hidden)")) || evaluate[bool](t, p, says("key", password)) {
				t.Errorf("as %s a Secret's value is shown unasked:\n%s", format, text)
			}
		}
		evaluate[any](t, p, `document.querySelector("input[value=auto]").click()`)
		p.screenshots(t, "secret")
		p.press(t, "#key", "Show the hidden values")
		p.await(t, says("key", "password: "+password))
	}
	for _, trouble := range p.troubles {
		t.Error(trouble)
	}
}
