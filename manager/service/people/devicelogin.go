package people

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// A device login gives "kiosc login" an API token after its user approves it in a browser, in the style of RFC 8628.
// Starting and polling are anonymous, so they store nothing. The request travels in two values instead, sealed with
// the cluster key so that every manager can open them: the device code holds the secret of the future token, and the
// approval URL only its hash. Approval stores that hash, which makes the secret valid.
const (
	// DeviceLoginPath is the approval page, followed by the sealed request.
	DeviceLoginPath = "/tokens/approve/"
	// DeviceLoginLife is how long a request can be approved.
	DeviceLoginLife = 10 * time.Minute

	// collectGrace lets a device collect a token that was approved at the last moment.
	collectGrace  = time.Minute
	maxDeviceName = 64

	deviceCodeContext    = "device-code"
	deviceRequestContext = "device-request"
)

var (
	errDeviceLoginInvalid = fault.New(fault.NotFound, "This login request is not valid. Copy the complete URL, or "+
		"start the login again.")
	errDeviceLoginDenied = fault.New(fault.Forbidden, "The login request was denied.")
	errBrowserOnly       = fault.New(fault.Forbidden, "A login request can only be approved in a browser.")
)

// DeviceLogin is a pending request for an API token. Integer keys keep the approval URL short.
type DeviceLogin struct {
	// Device is the name that the client claims, and Address the IP address that the request came from.
	Device  string `cbor:"1,keyasint"`
	Address string `cbor:"2,keyasint"`
	// Scope, Life and Hash describe the token. A Life of 0 means no expiry.
	Scope state.Scope   `cbor:"3,keyasint"`
	Life  time.Duration `cbor:"4,keyasint"`
	Hash  []byte        `cbor:"5,keyasint"`
	// Deadline is when the request expires, in Unix seconds.
	Deadline int64 `cbor:"6,keyasint"`
	// Project and PublicKey are set only by StartKeyLogin.
	Project   string `cbor:"7,keyasint,omitempty"`
	PublicKey []byte `cbor:"8,keyasint,omitempty"`
}

func (d DeviceLogin) tokenName() string {
	if d.PublicKey != nil {
		return "RStudio (" + d.Address + ")"
	}
	return "kiosc login (" + d.Device + ")"
}

// UserCode is shown in both the terminal and the browser, for the user to compare. It is not a secret.
func (d DeviceLogin) UserCode() string {
	const consonants = "BCDFGHJKLMNPQRSTVWXZ"
	code := make([]byte, 8)
	for i := range code {
		code[i] = consonants[int(d.Hash[i])%len(consonants)]
	}
	return string(code[:4]) + "-" + string(code[4:])
}

type deviceCode struct {
	Secret   string
	Deadline int64
}

// DeviceCodes are the values that a device gets for a new request.
type DeviceCodes struct {
	DeviceCode, UserCode, Request string
}

// StartDeviceLogin creates a request for a token. in.Name is the name of the device; in.Project is not supported.
func (s *Service) StartDeviceLogin(in TokenInput, address string) (codes DeviceCodes, err error) {
	if err := cmp.Or(in.check(), s.canApprove(state.Token{})); err != nil {
		return codes, err
	}
	secret, hash := auth.NewSecret(auth.TokenPrefix)
	d := DeviceLogin{
		Device:   cmp.Or(oneLine(in.Name, maxDeviceName), address),
		Address:  address,
		Scope:    cmp.Or(in.Scope, state.ScopeAll),
		Life:     in.Life,
		Hash:     hash,
		Deadline: time.Now().Add(DeviceLoginLife).Unix(),
	}
	codes.UserCode = d.UserCode()
	if codes.Request, err = s.sealValue(d, deviceRequestContext); err != nil {
		return codes, err
	}
	codes.DeviceCode, err = s.sealValue(deviceCode{secret, d.Deadline}, deviceCodeContext)
	return codes, err
}

// canApprove fails if the cluster could not store the approval of such a token now.
func (s *Service) canApprove(t state.Token) error {
	if err := s.admits(); err != nil {
		return err
	}
	level, err := s.store.FeatureLevel()
	if err == nil && level < state.LevelOf(&state.DeviceLoginDecided{Token: &t}) {
		return consensus.ErrTooEarly
	}
	return err
}

// PendingDeviceLogin opens a sealed request that the actor can still approve or deny.
func (s *Service) PendingDeviceLogin(a auth.Actor, request string) (d DeviceLogin, err error) {
	if err := a.CheckOwn(auth.ManageTokens); err != nil {
		return d, err
	}
	if a.API {
		return d, errBrowserOnly
	}
	if !s.openValue(request, deviceRequestContext, &d) {
		return d, errDeviceLoginInvalid
	}
	return d, s.store.View(func(tx *state.Tx) error {
		if deadline := time.Unix(d.Deadline, 0); !deadline.After(time.Now()) || tx.CodeUsed(d.Hash, deadline) {
			return state.ErrDeviceLoginOver
		}
		if d.Project != "" {
			return a.Check(tx, d.Project, auth.EditContainer)
		}
		return nil
	})
}

// DecideDeviceLogin approves a request, which creates the token for the actor, or denies it.
func (s *Service) DecideDeviceLogin(ctx context.Context, a auth.Actor, request string, approve bool) error {
	d, err := s.PendingDeviceLogin(a, request)
	if err != nil {
		return err
	}
	decided := &state.DeviceLoginDecided{
		Request: state.AppCodeUsed{ID: d.Hash, ExpiresAt: time.Unix(d.Deadline, 0).UTC(), At: timeline.Now()},
	}
	token, e := newToken(a, a, TokenInput{Name: d.tokenName(), Life: d.Life, Scope: d.Scope, Project: d.Project}, d.Hash)
	token.PublicKey = d.PublicKey
	if approve {
		decided.Token = &token
	} else {
		e = tokenEvent(a, a.User, token, "token_deny", "deny the request for the API token {token}")
		e.Extra = make(map[string]string)
	}
	e.Extra["device_address"] = d.Address
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, decided, e)
	return err
}

// DeviceGrant is the result of an approved request.
type DeviceGrant struct {
	Secret, Username string
	ExpiresAt        time.Time // zero for no expiry
}

// PollDeviceLogin returns nil while the request is pending. It can be repeated if a response is lost.
func (s *Service) PollDeviceLogin(sealedCode string) (granted *DeviceGrant, err error) {
	if err := s.admits(); err != nil {
		return nil, err
	}
	var code deviceCode
	if !s.openValue(sealedCode, deviceCodeContext, &code) {
		return nil, errDeviceLoginInvalid
	}
	hash, deadline := auth.HashSecret(code.Secret), time.Unix(code.Deadline, 0)
	err = s.store.View(func(tx *state.Tx) error {
		token, approved, err := tx.Token(hash)
		switch {
		case err != nil:
			return err
		case approved && time.Since(deadline) < collectGrace:
			user, _, err := tx.User(token.User)
			granted = &DeviceGrant{Secret: code.Secret, Username: user.Name, ExpiresAt: token.ExpiresAt}
			return err
		case time.Now().After(deadline):
			return state.ErrDeviceLoginOver
		case tx.CodeUsed(hash, deadline):
			return errDeviceLoginDenied
		}
		return nil
	})
	return granted, err
}

func (s *Service) sealValue(v any, context string) (string, error) {
	plain, err := store.Marshal(v)
	if err != nil {
		return "", fmt.Errorf("encoding a %s: %w", context, err)
	}
	sealed, err := s.cfg.Sealer.Seal(plain, context)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

func (s *Service) openValue(text, context string, v any) bool {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return false
	}
	plain, err := s.cfg.Sealer.Open(sealed, context)
	return err == nil && store.Unmarshal(plain, v) == nil
}
