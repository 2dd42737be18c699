package state

import "kiosc/cluster/msg"

// storedMessages is the feature level from which records have a msg.Text beside their English text. Commands may carry
// one at any level: older managers skip the unknown field, and newer ones discard it until this level.
const storedMessages FeatureLevel = 6

// maxMessage limits an encoded message, in bytes.
const maxMessage = 32 << 10

// message returns the value to store beside an English text. It is empty if the English is its own key.
func (tx *Tx) message(english string, text msg.Text) msg.Text {
	if tx.FeatureLevel() < storedMessages || len(text.Encode()) > maxMessage ||
		msg.Stored(english, text) == msg.Stored(english, "") {
		return ""
	}
	return text
}
