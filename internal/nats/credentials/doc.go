// Package credentials builds the options with which an agent authenticates to NATS: a credentials file, an NKey, a
// password, a token or a certificate. Each is read from a file, or from an environment variable if the setting has the
// form env:NAME.
//
// # Guarantees
//
//   - A file with a secret is used only if nobody except its owner and group can access it, and its group cannot write
//     to it.
//   - No error or log line contains a secret, even if a setting holds the secret in place of its path.
//   - Password, token, credentials and certificate files are read again for each connection attempt, so they can be
//     rotated.
//
// # Non-guarantees
//
//   - This package does not check that the server accepts the credentials.
package credentials
