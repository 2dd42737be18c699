package engine

import (
	"maps"
	"slices"
	"sync"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// warnings holds the current problems of this Docker host, by topic.
type warnings struct {
	mu      sync.Mutex
	byTopic map[string]msg.Text
}

// Warn sets the node's warning about a topic, or clears it if text is empty. A new warning is logged once, and
// administrators see it in the node's status until it is cleared or the agent restarts.
func (e *Engine) Warn(topic string, text msg.Text) {
	w := &e.warnings
	w.mu.Lock()
	defer w.mu.Unlock()
	if text == "" {
		delete(w.byTopic, topic)
		return
	}
	if w.byTopic == nil {
		w.byTopic = make(map[string]msg.Text)
	}
	if w.byTopic[topic] != text {
		e.logger.Warn("this Docker host needs attention", "topic", topic, "warning", text.String())
	}
	w.byTopic[topic] = text
}

// firewallTopics are about the host's firewall. All other topics are about missing features of the host.
var firewallTopics = []string{"blocked-ports", "docker-rules", "egress-network", "isolation", "resolver", "restored"}

// Warnings returns the texts of ClassifiedWarnings.
func (e *Engine) Warnings() []msg.Text { return e.ClassifiedWarnings().Texts }

// ClassifiedWarnings returns the node's warnings, ordered by topic and within the limits of the protocol.
func (e *Engine) ClassifiedWarnings() (list wire.Warnings) {
	w := &e.warnings
	w.mu.Lock()
	defer w.mu.Unlock()
	topics := slices.Sorted(maps.Keys(w.byTopic))
	for _, topic := range topics[:min(len(topics), wire.MaxWarnings)] {
		class := wire.TopicSetup
		if slices.Contains(firewallTopics, topic) {
			class = wire.TopicFirewall
		}
		list.Add(class, msg.Truncate(w.byTopic[topic], wire.MaxWarning))
	}
	return list
}
