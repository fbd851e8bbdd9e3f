package deadletters

import (
	"encoding/base64"
	"strings"
)

// A job can be as large as the server allows, which leaves no room for another header. Subjects do not count towards
// that limit. So the dead letter of such a job carries its failure record in the subject's class token:
// fl.dead.<queue>.<class>~<record in base64>.<key>.<seq>.

const (
	recordSeparator = "~"
	// maxRecordInSubject limits a record in a subject, in bytes before base64. The server accepts protocol lines of up
	// to 4,096 bytes.
	maxRecordInSubject = 1500
	// maxHeaderBytes is the most bytes of headers that JetStream stores with a message.
	maxHeaderBytes = 1<<16 - 1
)

// encodeRecordInClass embeds a failure record in a dead letter's subject, for a job that is too large to take another
// header. It appends the record in base64 to the subject's priority token (the class), and returns the extended token.
// It shortens the record's error text to fit.
func encodeRecordInClass(class string, r record) string {
	for len(r.String()) > maxRecordInSubject && r.Error != "" {
		r.Error = strings.ToValidUTF8(r.Error[:len(r.Error)*3/4], "")
	}
	return class + recordSeparator + base64.RawURLEncoding.EncodeToString([]byte(r.String()))
}

// splitClassAndRecord returns a dead letter's priority token and the JSON of its failure record. The record of a very
// large job is embedded in the given subject token, and is decoded from there. For any other job, the record is the
// given header value.
func splitClassAndRecord(token, header string) (class, text string) {
	class, encoded, found := strings.Cut(token, recordSeparator)
	if !found {
		return class, header
	}
	decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // damage shows when the record is parsed
	return class, string(decoded)
}
