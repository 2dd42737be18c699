package rsconnect

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"hash"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
)

// The headers of a signed request, besides Date.
const (
	headerKeyID     = "X-Auth-Token"
	headerSignature = "X-Auth-Signature"
	headerChecksum  = "X-Content-Checksum"
)

// receiptCookie holds the receipt of a pending login, so that the client can be told of its denial or expiry.
const receiptCookie = "kiosc_publish_login"

// Neither error is Unauthenticated, on which a client that waits for approval would poll forever.
var (
	errSignatureHeaders = fault.New(fault.Invalid, "The request's Date, X-Auth-Signature or X-Content-Checksum header "+
		"is missing or malformed. Check that no proxy changes them.")
	errChecksum = fault.New(fault.Invalid, "The request's body does not match its signed checksum, so nothing was "+
		"changed. Try again, and check that no proxy changes the body.")
)

// startLogin returns the URL at which the user approves a client's public key.
func (s *Server) startLogin(c *fiber.Ctx) (any, error) {
	var in struct {
		Token     string `json:"token"`
		PublicKey string `json:"public_key"`
	}
	if err := s.decode(c, &in); err != nil {
		return nil, err
	}
	request, receipt, err := s.service.People.StartKeyLogin(
		people.KeyLoginInput{Project: id(c, "project"), ID: in.Token, PublicKey: in.PublicKey},
		c.Get(fiber.HeaderXForwardedFor))
	if err != nil {
		return nil, err
	}
	setReceipt(c, receipt, time.Time{})
	return fiber.Map{"token_claim_url": s.site(c) + people.DeviceLoginPath + request}, nil
}

func setReceipt(c *fiber.Ctx, receipt string, expires time.Time) {
	c.Cookie(&fiber.Cookie{
		Name:     receiptCookie,
		Value:    receipt,
		Path:     Prefix + c.Params("project") + "/__api__",
		Expires:  expires,
		HTTPOnly: true,
	})
}

func signed(c *fiber.Ctx) bool {
	return c.Get(fiber.HeaderAuthorization) == "" && c.Get(headerSignature) != ""
}

// signer authenticates a signed request, which uses up its signature. Server.body verifies the checksum.
func (s *Server) signer(c *fiber.Ctx) (auth.Actor, error) {
	arrived := time.Now()
	date, dateErr := http.ParseTime(c.Get(fiber.HeaderDate))
	signature, signatureErr := base64.StdEncoding.DecodeString(c.Get(headerSignature))
	if dateErr != nil || signatureErr != nil || len(checksum(c)) != md5.Size {
		return auth.Actor{}, errSignatureHeaders
	}
	path, receipt := string(c.Request().URI().PathOriginal()), c.Cookies(receiptCookie)
	a, err := s.service.People.BySignature(c.UserContext(), people.SignedRequest{
		Project:   id(c, "project"),
		ID:        c.Get(headerKeyID),
		Message:   strings.Join([]string{c.Method(), path, c.Get(fiber.HeaderDate), c.Get(headerChecksum)}, "\n"),
		Time:      date,
		Signature: signature,
		Receipt:   receipt,
	})
	if err != nil {
		return a, err
	}
	if receipt != "" {
		setReceipt(c, "", time.Unix(1, 0))
	}
	// The message has no nonce, and its date has a resolution of one second. Without this delay, a client that repeats
	// a request, or changes only its query, could sign the same message again and be rejected for a replay.
	return a, backoff.Sleep(c.UserContext(), time.Second-time.Since(arrived))
}

// checksum returns the MD5 that the request claims for its body, or nil.
func checksum(c *fiber.Ctx) []byte {
	sum, err := base64.StdEncoding.DecodeString(c.Get(headerChecksum))
	if err != nil {
		return nil
	}
	return sum
}

// checkedBody ends with errChecksum instead of io.EOF if the data does not have the wanted hash.
type checkedBody struct {
	body io.Reader
	hash hash.Hash
	want []byte
}

func (b checkedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	b.hash.Write(p[:n])
	if err == io.EOF && !bytes.Equal(b.hash.Sum(nil), b.want) {
		return 0, errChecksum // without data, because io.ReadFull drops an error that comes with enough of it
	}
	return n, err
}
