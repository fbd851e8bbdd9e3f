package deadletters

import (
	"encoding/base64"
	"strings"
)

// A message can be as large as the server allows, which leaves no room for one more header. Subjects do not count towards that limit,
// so such a dead letter has its record in the class token: fl.dead.<queue>.<class>~<record in base64>.<key>.<seq>.

const (
	recordSeparator = "~"
	// maxRecordInSubject bounds such a record, in bytes. The server takes protocol lines of 4,096.
	maxRecordInSubject = 1500
	// maxHeaderBytes is how many bytes of headers JetStream stores with a message.
	maxHeaderBytes = 1<<16 - 1
)

// encodeRecordInClass returns a class token that carries a record, whose error is shortened to fit.
func encodeRecordInClass(class string, r record) string {
	for len(r.String()) > maxRecordInSubject && r.Error != "" {
		r.Error = strings.ToValidUTF8(r.Error[:len(r.Error)*3/4], "")
	}
	return class + recordSeparator + base64.RawURLEncoding.EncodeToString([]byte(r.String()))
}

// splitClassAndRecord returns the class and the record of a dead letter, given its class token and its record header.
func splitClassAndRecord(token, header string) (class, text string) {
	class, encoded, found := strings.Cut(token, recordSeparator)
	if !found {
		return class, header
	}
	decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // damage shows when the record is parsed
	return class, string(decoded)
}
