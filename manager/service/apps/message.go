package apps

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

const (
	// FieldMessage is the name of a revision's message in requests and forms.
	FieldMessage = "revision_message"
	// MaxMessage is in characters.
	MaxMessage = 200
)

// MessageDropped is the warning for a message that came without a change.
const MessageDropped msg.Text = "Nothing has changed, so there is no new revision and the message was not saved."

// revisionMessage validates a message. It joins lines, so that a commit message can be used as it is.
func (s *Service) revisionMessage(entered string) (string, error) {
	text := strings.Join(strings.Fields(entered), " ")
	control := func(r rune) bool {
		return unicode.IsControl(r) || '\u202a' <= r && r <= '\u202e' || '\u2066' <= r && r <= '\u2069'
	}
	switch {
	case text == "":
		return "", nil
	case !utf8.ValidString(text) || strings.ContainsFunc(text, control):
		return "", fault.Field(FieldMessage, "The message must be UTF-8 text without control characters.")
	case utf8.RuneCountInString(text) > MaxMessage:
		return "", fault.Field(FieldMessage, msg.New("The message can have up to %d characters.", MaxMessage))
	}
	return text, s.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < state.Level7 {
			return fault.Field(FieldMessage, "A message requires the new version of Kiosc on all managers. Remove "+
				"the message, or try again after the upgrade.")
		}
		return nil
	})
}
