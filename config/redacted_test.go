package config

import "testing"

func TestAddressesAreShownWithoutSecrets(t *testing.T) {
	servers := URLs{"nats://app:secret@nats:4222", "tls://secret@nats:4222", "nats://nats:4222", "nats://%secret"}
	const want = "nats://xxxxx@nats:4222, tls://xxxxx@nats:4222, nats://nats:4222, an address that cannot be read"
	if got := servers.String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAddressesAreShownWithoutSecretsInOtherParts(t *testing.T) {
	servers := URLs{"wss://nats/path?token=secret#secret", "wss://secret/secret@nats"}
	if got, want := servers.String(), "wss://nats/path, an address that cannot be read"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
