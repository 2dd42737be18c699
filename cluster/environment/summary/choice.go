package summary

import "kiosc/cluster/msg"

// Choice says what has decided the runtime or the main file.
type Choice string

// The kinds of choices.
const (
	FromRequest   Choice = "request"
	FromConfig    Choice = "kiosc.yaml"
	FromApp       Choice = "app"
	FromDetection Choice = "detection"
)

// Text is empty for an unknown kind.
func (c Choice) Text() msg.Text {
	switch c {
	case FromRequest:
		return "your choice"
	case FromConfig:
		return Origin(string(c))
	case FromApp:
		return "the app's setting"
	case FromDetection:
		return "detected"
	}
	return ""
}
