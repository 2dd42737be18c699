package helper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/fxamacker/cbor/v2"

	"kiosc/cluster/msg"
)

// A frame is its kind, a 32-bit length and the payload.
const (
	frameData byte = iota + 1
	frameReport
	frameExit // the payload is an encoded msg.Text, or empty for success

	headerSize = 5
	maxData    = 1 << 20
	maxMessage = 64 << 10
)

// Conn is a helper's connection to the agent. Write and Report are safe for concurrent use.
type Conn struct {
	io.Reader

	mu  sync.Mutex
	out io.Writer
}

// NewConn returns a connection that reads plain data from in, and writes frames to out.
func NewConn(in io.Reader, out io.Writer) *Conn { return &Conn{Reader: in, out: out} }

func (c *Conn) Write(p []byte) (written int, err error) {
	for written < len(p) {
		chunk := p[written:min(len(p), written+maxData)]
		if err := c.send(frameData, chunk); err != nil {
			return written, err
		}
		written += len(chunk)
	}
	return written, nil
}

// Report sends a value, such as progress or a result, beside the data. Its CBOR encoding can have up to 64 KiB.
func (c *Conn) Report(value any) error {
	encoded, err := cbor.Marshal(value)
	if err != nil {
		return err
	}
	return c.send(frameReport, encoded)
}

// Exit ends the output. The reader gets the cause, or io.EOF if that is nil.
func (c *Conn) Exit(cause error) error {
	if cause == nil {
		return c.send(frameExit, nil)
	}
	return c.send(frameExit, msg.Truncate(msg.OfError(cause), maxMessage/16).Encode())
}

func (c *Conn) send(kind byte, payload []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	frame := net.Buffers{binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload))), payload}
	_, err := frame.WriteTo(c.out)
	return err
}

// Report is a value that a helper has passed to Conn.Report.
type Report []byte

// Decode stores the value in the one that into points to.
func (r Report) Decode(into any) error { return cbor.Unmarshal(r, into) }

// Failure is the error that a mode has returned.
type Failure struct{ text msg.Text }

func (f *Failure) Error() string { return f.text.String() }

// Text returns the translatable message.
func (f *Failure) Text() msg.Text { return f.text }

// ErrCutOff means that the output has ended without an exit frame.
var ErrCutOff = errors.New("the helper's output is incomplete")

// Output reads the frames of a Conn.
type Output struct {
	in       io.Reader
	onReport func(Report) error
	left     int // of the current data frame
	end      error
}

// NewOutput returns a reader of the data in frames. Read calls onReport, which is optional, and returns its error.
// Reading can continue after that.
func NewOutput(frames io.Reader, onReport func(Report) error) *Output {
	return &Output{in: frames, onReport: onReport}
}

// End returns nil until Read has reached the end, and then io.EOF, a *Failure or ErrCutOff.
func (o *Output) End() error { return o.end }

func (o *Output) Read(p []byte) (int, error) {
	for o.left == 0 && o.end == nil {
		var report Report
		if report, o.end = o.next(); report != nil && o.onReport != nil {
			if err := o.onReport(report); err != nil {
				return 0, err
			}
		}
	}
	if o.end != nil {
		return 0, o.end
	}
	// Docker delivers small pieces, and each would otherwise become a packet.
	n, err := io.ReadFull(o.in, p[:min(len(p), o.left)])
	if o.left -= n; err != nil {
		o.end = ErrCutOff
	}
	return n, o.end
}

func (o *Output) next() (Report, error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(o.in, header[:]); err != nil {
		return nil, ErrCutOff
	}
	kind, size := header[0], binary.BigEndian.Uint32(header[1:])
	if kind == frameData && size <= maxData {
		o.left = int(size)
		return nil, nil
	}
	if kind != frameReport && kind != frameExit || size > maxMessage {
		return nil, fmt.Errorf("%w: invalid frame %q", ErrCutOff, header)
	}
	payload := make([]byte, size)
	switch _, err := io.ReadFull(o.in, payload); {
	case err != nil:
		return nil, ErrCutOff
	case kind == frameReport:
		return payload, nil
	case size > 0:
		return nil, &Failure{msg.Decode(payload)}
	}
	return nil, io.EOF
}
