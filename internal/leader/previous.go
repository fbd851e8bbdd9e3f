package leader

// This file has what only agents of the previous release, 1.4.0, need. They also need Request.Supported and tokensAbility.

// forPrevious adds an empty query for a plan to a request that an older leader may not know. That leader then answers at
// once and without a result, instead of staying silent.
func (d *Do) forPrevious() {
	if d.Failed != nil || d.Delivered != nil {
		d.Plan = new(string)
	}
}
