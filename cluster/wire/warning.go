package wire

import "kiosc/cluster/msg"

// The topics by which managers classify warnings about nodes. A warning without a known topic, such as any from an
// older node, is about the node's health in general.
const (
	TopicHealth         = ""
	TopicSetup          = "setup" // the node works, but lacks a feature
	TopicDisk           = "disk"
	TopicSettings       = "settings"
	TopicClock          = "clock"
	TopicFirewall       = "firewall"
	TopicWebCertificate = "web-certificate"
	TopicKeys           = "keys"
)

// Warnings are sentences for administrators about a node, with their topics. The lists are parallel, as in the
// messages, whose older versions have only the texts.
type Warnings struct {
	Texts  []msg.Text
	Topics []string
}

// Add appends warnings about one topic.
func (w *Warnings) Add(topic string, texts ...msg.Text) {
	for _, text := range texts {
		w.Texts, w.Topics = append(w.Texts, text), append(w.Topics, topic)
	}
}

// AddList appends warnings from parallel lists. It ignores topics that do not match the texts.
func (w *Warnings) AddList(texts []msg.Text, topics []string) {
	if len(topics) != len(texts) {
		topics = make([]string, len(texts))
	}
	w.Texts, w.Topics = append(w.Texts, texts...), append(w.Topics, topics...)
}
