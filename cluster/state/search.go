package state

import (
	"bytes"
	"iter"
	"strings"
)

// ContainersSaying are the containers of a project, and perhaps some more of it, whose texts have all words. Words are
// in lower case, and the case of the texts doesn't matter. Records are compared as they are stored, so that only few of
// many have to be decoded: the caller looks again where the words were found.
func (tx *Tx) ContainersSaying(project string, words []string) iter.Seq2[Container, error] {
	return saying(tx, bucketTitles, project, words, tx.layout().rawSettings, tx.Container)
}

// FilesSaying are the small files of a project as ContainersSaying are its containers.
func (tx *Tx) FilesSaying(project string, words []string) iter.Seq2[File, error] {
	record := func(id string) []byte { return tx.raw(bucketFiles, []byte(id)) }
	return saying(tx, bucketFileNames, project, words, record, tx.File)
}

// ProjectsWithFiles returns the IDs of the projects that have a small file or a folder. It reads one key for each.
func (tx *Tx) ProjectsWithFiles() map[string]bool {
	ids := make(map[string]bool)
	for k := tx.seek(bucketFileNames, nil); k != nil; {
		project, _, _ := strings.Cut(string(k), "\x00")
		ids[project] = true
		k = tx.seek(bucketFileNames, []byte(project+"\x01"))
	}
	return ids
}

// TemplatesSaying is ContainersSaying for the templates of a project, or the site's if project is empty.
func (tx *Tx) TemplatesSaying(project string, words []string) iter.Seq2[Template, error] {
	record := func(id string) []byte { return tx.raw(bucketTemplates, []byte(id)) }
	return saying(tx, bucketTemplateTitles, project, words, record, tx.Template)
}

// saying finds records of a project by an index whose keys begin with the project and whose values are ids.
func saying[T any](tx *Tx, index []byte, project string, words []string, record func(id string) []byte,
	load func(id string) (T, bool, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var folded []byte
		parts := partsOf(words)
		for _, id := range tx.all(index, key(project, "")) {
			raw := record(string(id))
			folded = foldASCII(foldASCII(folded[:0], id), raw)
			if raw == nil || !says(folded, parts) {
				continue // nil for what else is in the index, such as folders
			}
			v, _, err := load(string(id))
			if !yield(v, err) || err != nil {
				return
			}
		}
	}
}

// partsOf are the letters and digits of words that records have side by side: what is between them, such as the colon
// before an image's tag, may not be stored, and other letters may be so in upper case.
func partsOf(words []string) (parts [][]byte) {
	between := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }
	for _, word := range words {
		for _, part := range strings.FieldsFunc(word, between) {
			parts = append(parts, []byte(part))
		}
	}
	return parts
}

func says(folded []byte, parts [][]byte) bool {
	for _, part := range parts {
		if !bytes.Contains(folded, part) {
			return false
		}
	}
	return true
}

// foldASCII appends text with its ASCII letters in lower case.
func foldASCII(to, text []byte) []byte {
	to = append(to, text...)
	for i, c := range to {
		if 'A' <= c && c <= 'Z' {
			to[i] = c + ('a' - 'A')
		}
	}
	return to
}
