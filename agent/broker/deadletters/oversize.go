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

// encodeRecordInClass appends the failure record r, in base64, to the subject's priority token class. It shortens the
// record's error text to fit. It is used for jobs that are too large for another header.
func encodeRecordInClass(class string, r record) string {
	for len(r.String()) > maxRecordInSubject && r.Error != "" {
		r.Error = strings.ToValidUTF8(r.Error[:len(r.Error)*3/4], "")
	}
	return class + recordSeparator + base64.RawURLEncoding.EncodeToString([]byte(r.String()))
}

// splitClassAndRecord returns a dead letter's priority token and the JSON of its failure record. The record is decoded
// from the subject token if that token embeds one. Otherwise it is header, the value of the record header.
func splitClassAndRecord(token, header string) (class, text string) {
	class, encoded, found := strings.Cut(token, recordSeparator)
	if !found {
		return class, header
	}
	decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // damage shows when the record is parsed
	return class, string(decoded)
}
