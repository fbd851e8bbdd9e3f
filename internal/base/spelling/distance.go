// Package spelling compares words, so that messages can say which name was probably meant. It is pure.
package spelling

// Distance returns the edit distance between a and b (Levenshtein 1965): the minimum number of byte insertions,
// deletions and replacements that turn a into b. It takes len(a)·len(b) steps, so callers must limit the lengths.
func Distance(a, b string) int {
	row := make([]int, len(b)+1) // row[j] is the distance from a[:i] to b[:j]
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal, row[j+1] = row[j+1], min(replaced, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
