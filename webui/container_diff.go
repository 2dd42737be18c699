package webui

import (
	"regexp"
	"strings"

	"kiosc/cluster/msg"
)

// diffSpan is a part of a value in a comparison.
type diffSpan struct {
	Text    msg.Text
	Changed bool
}

// wholeValue marks a value as changed without comparing its words.
func wholeValue(text msg.Text) []diffSpan {
	if text == "" {
		return nil
	}
	return []diffSpan{{text, true}}
}

// diffToken is a word, a version or file name, or any other single character.
var diffToken = regexp.MustCompile(`(?s)[\pL\pM\pN_]+(?:[.-][\pL\pM\pN_]+)*|.`)

// maxDiffCells bounds the table of one comparison. Longer values are marked from their first to their last change.
const maxDiffCells = 1 << 16

// diffWords marks the words that are not in a longest common subsequence of two values.
func diffWords(before, after string) (was, is []diffSpan) {
	a, b := diffToken.FindAllString(before, -1), diffToken.FindAllString(after, -1)
	keptA, keptB := make([]bool, len(a)), make([]bool, len(b))
	start, endA, endB := 0, len(a), len(b)
	for ; start < min(endA, endB) && a[start] == b[start]; start++ {
		keptA[start], keptB[start] = true, true
	}
	for ; start < min(endA, endB) && a[endA-1] == b[endB-1]; endA, endB = endA-1, endB-1 {
		keptA[endA-1], keptB[endB-1] = true, true
	}
	if (endA-start)*(endB-start) <= maxDiffCells {
		markCommon(a[start:endA], b[start:endB], keptA[start:], keptB[start:])
	}
	return spansOf(a, keptA), spansOf(b, keptB)
}

func markCommon(a, b []string, keptA, keptB []bool) {
	width := len(b) + 1
	common := make([]int, (len(a)+1)*width) // of a[i:] and b[j:]
	for i := len(a) - 1; i >= 0; i-- {
		for j := len(b) - 1; j >= 0; j-- {
			common[i*width+j] = max(common[(i+1)*width+j], common[i*width+j+1])
			if a[i] == b[j] {
				common[i*width+j] = common[(i+1)*width+j+1] + 1
			}
		}
	}
	for i, j := 0, 0; i < len(a) && j < len(b); {
		switch {
		case a[i] == b[j]:
			keptA[i], keptB[j] = true, true
			i, j = i+1, j+1
		case common[(i+1)*width+j] >= common[i*width+j+1]:
			i++
		default:
			j++
		}
	}
}

func spansOf(tokens []string, kept []bool) (spans []diffSpan) {
	for i := 1; i < len(tokens)-1; i++ {
		if tokens[i] == " " && !kept[i-1] && !kept[i+1] { // one mark for consecutive words
			kept[i] = false
		}
	}
	from := 0
	for i := range tokens {
		if i == len(tokens)-1 || kept[i+1] != kept[i] {
			spans = append(spans, diffSpan{msg.Verbatim(strings.Join(tokens[from:i+1], "")), !kept[i]})
			from = i + 1
		}
	}
	return spans
}
