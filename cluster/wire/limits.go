package wire

import (
	"crypto/sha256"
	"fmt"

	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
)

// The limits on what a side takes. Sizes are in bytes.
const (
	maxMessage    = 4 << 20
	maxHeader     = 4 << 10
	maxID         = 128
	maxName       = 256
	maxText       = 16 << 10
	maxContainers = 20_000
	maxLabels     = 256
	maxTaskLines  = 10_000
	maxLogLines   = 10_000
	maxCSR        = 16 << 10
	maxCAs        = 8
	// MaxCommand bounds ForwardRequest.Command, leaving space for the other fields.
	MaxCommand = maxMessage - 128
	// MaxDataSources bounds Inventory.DataSources.
	MaxDataSources = 100
	// MaxListening bounds ProxyAnswer.Listening and ClosedPort.Listening.
	MaxListening = 8
	// MaxWarnings bounds LeaseAck.Warnings, and MaxWarning the English text of each warning in a LeaseAck.
	MaxWarnings = 8
	MaxWarning  = 512
)

// check enforces the limits on what nodes with fewer rights send: agents to managers, and whoever wants to join.
func check(msg any) error {
	var c checker
	switch m := msg.(type) {
	case *Hello:
		c.text("name", m.Name, maxName)
		c.text("build", m.Build, maxName)
		c.text("process and engine id", m.Process+m.Engine.ID, maxName)
		c.text("engine version", m.Engine.Version+m.Engine.APIVersion+m.Engine.NetworkMode, maxName)
		c.text("engine's exposure", m.Engine.Exposed, maxText)
		c.count("labels", len(m.Labels), maxLabels)
		for k, v := range m.Labels {
			c.text("label", k+v, 2*maxName)
		}
	case *Inventory:
		c.text("engine id", m.Engine, maxName)
		c.count("containers", len(m.Containers), maxContainers)
		for i := range m.Containers {
			c.observed(&m.Containers[i])
		}
		c.egressStatus(m.Egress)
		c.count("addresses", len(m.Addresses), MaxAddresses)
		c.count("data sources", len(m.DataSources), MaxDataSources)
		for _, source := range m.DataSources {
			c.text("data source", string(source), datamount.MaxSource)
		}
		if m.Volumes != nil { // the leader ignores invalid names, so that one odd volume cannot take a host offline
			c.count("volumes", len(m.Volumes.Volumes), MaxVolumes)
		}
	case *Report:
		if m.ImageVolumes != nil {
			c.count("image volumes", len(m.ImageVolumes.Paths), maxImageVolumes)
			for _, path := range m.ImageVolumes.Paths {
				c.text("image volume", path, maxImageVolumePath)
			}
		}
		for _, v := range m.Recreated {
			c.text("volume", v.Project+v.Name, maxName)
		}
		for _, v := range m.Missing {
			c.text("volume", v.Project+v.Name, maxName)
		}
		c.text("container", m.Container, maxID)
		c.text("state", m.State, maxID)
		c.observed(&m.Observed)
		c.count("lines", len(m.Lines), maxTaskLines)
		for _, line := range m.Lines {
			c.text("line", line.Text, maxText)
			c.text("process and level", line.Process+line.Level, maxID)
			c.process(line)
		}
	case *LeaseAck:
		c.egressStatus(m.Egress)
		c.count("blocked destinations", len(m.Blocked), MaxBlocked)
		c.count("warnings", len(m.Warnings), MaxWarnings)
		c.count("warning topics", len(m.WarningTopics), MaxWarnings)
		for _, topic := range m.WarningTopics {
			c.text("warning topic", topic, maxID)
		}
		for _, warning := range m.Warnings {
			c.warning(warning)
		}
		if m.Exposed != nil {
			c.warning(*m.Exposed)
		}
	case *Progress:
		c.text("container", m.Container, maxID)
		c.text("text", m.Text, maxText)
	case *LogBatch:
		c.count("lines", len(m.Lines), maxLogLines)
		for _, line := range m.Lines {
			c.text("line", line.Text, MaxLine)
		}
	case *UsageReport:
		c.count("containers", len(m.Containers), maxContainers)
		for i := range m.Containers {
			c.text("container", m.Containers[i].Container, maxID)
			c.text("Docker id", m.Containers[i].DockerID, maxID)
		}
	case *SizeReport:
		c.sizes(m)
	case *ProxyAnswer:
		c.text("error", m.Error, maxText)
		c.listening(m.Listening)
	case *HandoffFailed:
		c.text("reason", m.Reason, maxText)
	case *HandoffHello:
		c.count("bytes of a secret", len(m.Secret), sha256.Size)
	case *HandoffAnswer:
		return check(&m.ProxyAnswer)
	case *FileHeader:
		c.text("container", m.Container, maxID)
		c.text("file", m.File, maxID)
	case *JoinRequest:
		c.text("name", m.Name, maxName)
		c.text("secret", m.Secret, maxName)
		c.text("role and address", m.Role+m.Address, maxName)
		c.count("request bytes", len(m.CSR)+len(m.Former), maxCSR)
	case *Trusting:
		c.count("authorities", len(m.CAs), maxCAs)
		for _, sum := range m.CAs {
			c.count("bytes of a hash", len(sum), sha256.Size)
		}
	case *RenewRequest:
		c.count("request bytes", len(m.CSR), maxCSR)
	}
	return c.err
}

// checker keeps the first broken limit.
type checker struct{ err error }

func (c *checker) text(what, text string, limit int) {
	if c.err == nil && len(text) > limit {
		c.err = fmt.Errorf("%s has %d bytes, but the limit is %d", what, len(text), limit)
	}
}

func (c *checker) count(what string, n, limit int) {
	if c.err == nil && n > limit {
		c.err = fmt.Errorf("%d %s exceed the limit of %d", n, what, limit)
	}
}

// warning bounds both forms of a text, because the leader forwards both to the other managers.
func (c *checker) warning(text msg.Text) {
	c.count("bytes of an encoded warning", text.EncodedSize(), 4*MaxWarning)
	if c.err == nil {
		c.text("warning", text.String(), MaxWarning)
	}
}

func (c *checker) observed(o *Observed) {
	c.text("container", o.Container, maxID)
	c.text("Docker id", o.DockerID, maxID)
	c.text("image id", o.ImageID, maxID)
	c.text("image digest", o.ImageDigest, maxID)
	c.text("state and address", o.State+o.IP, maxID)
	if o.Closed != nil {
		c.listening(o.Closed.Listening)
	}
	c.count("findings", len(o.Findings), MaxFindings)
	for _, f := range o.Findings {
		c.text("kind of finding", string(f.Kind), maxID)
		c.text("finding", f.Line, MaxFindingLine)
	}
}

func (c *checker) listening(addresses []string) {
	c.count("addresses", len(addresses), MaxListening)
	for _, at := range addresses {
		c.text("address", at, maxID)
	}
}

// process refuses lines that would pass as written by somebody else than Kiosc's tasks or Docker.
func (c *checker) process(line TaskLine) {
	if c.err == nil && line.Process != "task" && line.Process != "docker" {
		c.err = fmt.Errorf("an agent cannot send log lines of the process %q", line.Process)
	}
}
