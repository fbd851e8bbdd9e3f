package api

// JSON is the text of one JSON value, which is encoded as that value and not as a string. Unlike json.RawMessage it is comparable.
// The empty string means that there is no value.
type JSON string

// MarshalJSON returns the JSON text unchanged, or null if j is empty.
func (j JSON) MarshalJSON() ([]byte, error) {
	if j == "" {
		return []byte("null"), nil
	}
	return []byte(j), nil
}

// UnmarshalJSON stores the JSON text in j, without parsing it.
func (j *JSON) UnmarshalJSON(text []byte) error {
	*j = JSON(text)
	return nil
}
