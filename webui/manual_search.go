package webui

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"
)

// A search scans the whole manual once per term, so these limits bound its cost.
const (
	maxManualQuery = 200 // characters
	maxManualTerms = 8
	maxManualHits  = 20
)

const excerptWords = 36

// stopWords are too common in questions to say anything about their topic.
var stopWords = strings.Fields("a an and are as can do does for how i in is it my of on or the to what why with your")

type manualHit struct {
	manualSection
	Excerpt []excerptWord
	matched int // terms
	score   float64
}

type excerptWord struct {
	Text  string
	Match bool
}

// search returns the sections that contain the most terms of the query, best first. Rare terms, terms in headings, and
// headings that consist of little else count most.
func (m *manual) search(query string) (hits []manualHit, more bool) {
	terms := searchTerms(query)
	hits = make([]manualHit, len(m.sections))
	bodies := make([]string, len(m.sections))
	for i, s := range m.sections {
		hits[i].manualSection, bodies[i] = s, strings.ToLower(s.text)
	}
	for _, term := range terms {
		weights := make(map[int]float64)
		for i, s := range m.sections {
			if w := s.weight(bodies[i], term); w > 0 {
				weights[i] = w
			}
		}
		for i, w := range weights {
			hits[i].matched++
			hits[i].score += w * math.Log(1+float64(len(hits))/float64(len(weights)))
		}
	}
	slices.SortStableFunc(hits, func(a, b manualHit) int {
		return cmp.Or(cmp.Compare(b.matched, a.matched), cmp.Compare(b.score, a.score))
	})
	n := 0
	for n < len(hits) && hits[n].matched == max(hits[0].matched, 1) {
		n++
	}
	hits = hits[:min(n, maxManualHits)]
	for i := range hits {
		hits[i].Excerpt = excerpt(hits[i].text, terms)
	}
	return hits, n > maxManualHits
}

// weight rates how much a section is about a term. It is 0 if the term does not occur. body is its lower-case text.
func (s manualSection) weight(body, term string) float64 {
	n := float64(countWords(body, term))
	w := n / (n + 0.5 + float64(len(body))/1500) // repetitions count less and less, especially in long sections
	if countWords(strings.ToLower(s.Heading), term) > 0 {
		w += 2 + 2/float64(strings.Count(s.Heading, " ")+1)
	}
	if countWords(strings.ToLower(s.Page), term) > 0 {
		w++
	}
	return w
}

// searchTerms returns the distinct lower-case stems of a query's words.
func searchTerms(query string) (terms []string) {
	for _, word := range strings.Fields(strings.ToLower(strings.ReplaceAll(query, "’", "'"))) {
		word = strings.TrimFunc(word, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
		if word == "" || slices.Contains(stopWords, word) {
			continue
		}
		if word = stem(word); len(terms) < maxManualTerms && !slices.Contains(terms, word) {
			terms = append(terms, word)
		}
	}
	return terms
}

// stem removes an English ending, so that the rest is a prefix of the word's other forms.
func stem(word string) string {
	for _, ending := range []string{"ies", "ing", "ed", "es", "e", "y", "s"} {
		// "https" must not match "http".
		if rest, has := strings.CutSuffix(word, ending); has && len(rest) >= 4 && word != "https" {
			return rest
		}
	}
	return word
}

// countWords counts the words of a lower-case text that start with prefix.
func countWords(text, prefix string) (n int) {
	for at := 0; ; at += len(prefix) {
		i := strings.Index(text[at:], prefix)
		if i < 0 {
			return n
		}
		if at += i; at == 0 || text[at-1] < 'a' || text[at-1] > 'z' {
			n++
		}
	}
}

// excerpt returns the words around the first match in text, or its beginning if only the heading matches.
func excerpt(text string, terms []string) []excerptWord {
	var words []excerptWord
	for word := range strings.FieldsSeq(text) {
		lower := strings.ToLower(word)
		words = append(words, excerptWord{word, slices.ContainsFunc(terms, func(term string) bool {
			return countWords(lower, term) > 0
		})})
	}
	first := slices.IndexFunc(words, func(w excerptWord) bool { return w.Match })
	if first > excerptWords/2 {
		words = append([]excerptWord{{Text: "…"}}, words[first-excerptWords/4:]...)
	}
	if len(words) > excerptWords {
		words = append(words[:excerptWords], excerptWord{Text: "…"})
	}
	return words
}
