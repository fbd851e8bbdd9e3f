package safetext

import "testing"

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		`é 😀 "a" \n �`:         `é 😀 "a" \n �`,
		"a\u202eb\u200b\u00a0": `a\u202eb\u200b\u00a0`,
		"\x1b[2J\r\n\t\u009b":  `\x1b[2J\r\n\t\u009b`,
		"\xff\xe2\x80":         `\xff\xe2\x80`,
	} {
		if got := Escape(text); got != want || Escape(got) != want {
			t.Errorf("%q becomes %s, want %s", text, got, want)
		}
	}
	if got := EscapeLines("a\r\n\tb"); got != "a\\r\n\tb" {
		t.Errorf("lines become %q", got)
	}
}

func TestHideUserinfo(t *testing.T) {
	for text, want := range map[string]string{
		`parse "nats://app:p@ss/word@nats:x": bad`: `parse "nats://xxxxx@nats:x": bad`,
		"tls://token@a, tls://b, tls://u:p@c":      "tls://xxxxx@a, tls://b, tls://xxxxx@c",
		"nats://a for ann@example.com":             "nats://a for ann@example.com",
		"unix:///run/app@1/agent.sock":             "unix:///run/app@1/agent.sock",
	} {
		if got := HideUserinfo(text); got != want || HideUserinfo(got) != want {
			t.Errorf("%s becomes %s, want %s", text, got, want)
		}
	}
}
