package settings

// Sections is the table, for commands only the part of it that they read.
func (v *Values) Sections() []Section { return v.sections }
