package state

import "kiosc/cluster/msg"

// maxMessage limits an encoded message, in bytes.
const maxMessage = 32 << 10

// message returns the value to store beside an English text. It is empty if the English is its own key.
func (tx *Tx) message(english string, text msg.Text) msg.Text {
	// Commands may carry a message at any level: older managers skip the field, and newer ones discard it below level
	// 6.
	if tx.FeatureLevel() < ReleaseA3110a68 || len(text.Encode()) > maxMessage ||
		msg.Stored(english, text) == msg.Stored(english, "") {
		return ""
	}
	return text
}
