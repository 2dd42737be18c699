package transfer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/fxamacker/cbor/v2"

	"kiosc/cluster/msg"
)

// Job is a request to an agent. It is encoded as CBOR, and unknown fields are ignored.
type Job interface {
	// JobName identifies the job's type between releases.
	JobName() string
}

// Progress counts the bytes of a job. Total is 0 if it is unknown.
type Progress struct {
	Done, Total int64
}

// ErrUnsupported means that the agent is too old for the job.
var ErrUnsupported = msg.Error("the agent of the Docker host is too old for this transfer; upgrade it")

const (
	maxMessage = 1 << 20
	maxFailure = 4 << 10
)

type request struct {
	Name string
	Job  cbor.RawMessage
}

// update is a message from the agent. The last one has Done set.
type update struct {
	Progress    Progress        `cbor:",omitzero"`
	Done        bool            `cbor:",omitempty"`
	Result      cbor.RawMessage `cbor:",omitempty"`
	Failure     string          `cbor:",omitempty"`
	FailureMsg  msg.Text        `cbor:",omitempty"`
	Unsupported bool            `cbor:",omitempty"`
	// Streams is the number of data streams that the job has opened.
	Streams int `cbor:",omitempty"`
}

// Failure is an error that the agent has reported, as opposed to a failure of the connection.
type Failure struct{ text msg.Text }

func (f *Failure) Error() string { return f.text.String() }

// Text returns the translatable message.
func (f *Failure) Text() msg.Text { return f.text }

func write(w io.Writer, message any) error {
	body, err := cbor.Marshal(message)
	if err != nil {
		return err
	}
	if len(body) > maxMessage {
		return errors.New("the message of a transfer is too large")
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	return err
}

func read(r io.Reader, message any) error {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return err
	}
	if size > maxMessage {
		return fmt.Errorf("the message of a transfer has %d bytes", size)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return cbor.Unmarshal(body, message)
}
