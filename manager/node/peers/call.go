package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// callTimeout bounds a call where its caller's context doesn't.
const callTimeout = 30 * time.Second

// Call asks another manager for something and waits for the answer. The error is a *fault.Error where the other manager
// has refused; with code Unavailable where it can't be reached.
func (p *Peers) Call(ctx context.Context, id, method string, in, out any) error {
	tunnel, _ := p.peer(id).session()
	if tunnel == nil {
		return ErrUnreachable
	}
	return CallOn(ctx, tunnel, method, in, out)
}

// ErrUnreachable means that a call got no response. The other manager may have received it.
var ErrUnreachable = fault.New(fault.Unavailable, "The manager responsible for this request is unreachable. Try "+
	"again in a few seconds.")

// CallOn is Call on a session that the caller has.
func CallOn(ctx context.Context, tunnel *wire.Session, method string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	body, err := json.Marshal(in)
	if err != nil {
		return fmt.Errorf("encoding a call: %w", err)
	}
	stream, err := tunnel.Open(ctx, wire.Call, nil)
	if err != nil {
		return ErrUnreachable
	}
	defer stream.Kill()
	deadline, _ := ctx.Deadline()
	stream.SetDeadline(deadline)
	stop := context.AfterFunc(ctx, func() { stream.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := wire.Write(stream, &wire.CallRequest{Method: method, Body: body}); err != nil {
		return ErrUnreachable
	}
	reply, err := wire.Read(stream)
	if err != nil {
		return ErrUnreachable
	}
	answer, ok := reply.(*wire.CallAnswer)
	if !ok {
		return fmt.Errorf("unexpected response %T to a call", reply)
	}
	if answer.Code != "" {
		return fault.New(fault.Code(answer.Code), msg.Stored(answer.Message, answer.MessageMsg))
	}
	if err := json.Unmarshal(answer.Body, out); err != nil {
		return fmt.Errorf("decoding the response to a call: %w", err)
	}
	return nil
}

func (p *Peers) serveCall(ctx context.Context, from string, stream *wire.Stream) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stream.SetDeadline(time.Now().Add(callTimeout))
	request, err := wire.ReadAs[*wire.CallRequest](stream)
	if err != nil {
		return err
	}
	answer := &wire.CallAnswer{}
	answer.Body, err = p.handlers.Call(ctx, from, request.Method, request.Body)
	if err != nil {
		answer.Code, answer.Message = string(fault.CodeOf(err)),
			msg.Key("The request failed on another manager. See that manager's log for details.")
		var refused *fault.Error
		if errors.As(err, &refused) {
			answer.Message, answer.MessageMsg = refused.Message.String(), refused.Message
		} else {
			p.cfg.Logger.Error("a call from another manager failed", "method", request.Method, "error", err)
		}
	}
	return wire.Write(stream, answer)
}
