// Package credentials is how an agent signs in to NATS: with a file of credentials, an nkey, a password, a token or a certificate.
// Each comes from a file, or from an environment variable if the setting is env:NAME.
//
// # Guarantees
//
//   - A file with a secret is used only when others than its owner and group have no access to it, and its group cannot change it.
//   - No error, and nothing that is logged here, holds a secret, also if a setting has the secret in place of its path.
//   - Password, token, credentials and certificate files are read again at each connect, so they can be rotated.
//
// # Non-guarantees
//
//   - That the server takes them.
package credentials
