package human_test

import (
	"strings"
	"testing"

	"kiosc/cluster/human"
)

func TestSortKey_OrdersLikeCompare(t *testing.T) {
	parts := []string{"", "0", "007", "7", "10", "9", "a", "B", " ", "/", ":", "Ä", "ä", "İ", "\x00", "\xff"}
	var texts []string
	for _, a := range parts {
		for _, b := range parts {
			texts = append(texts, a+b, a+b+"x1")
		}
	}
	for _, a := range texts {
		for _, b := range texts {
			if got, want := strings.Compare(human.SortKey(a), human.SortKey(b)), human.Compare(a, b); got != want {
				t.Fatalf("%q and %q: got %d, want %d", a, b, got, want)
			}
		}
	}
}
