package mail_test

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"io"
	"log"
	"math/big"
	"mime"
	"mime/quotedprintable"
	"net"
	netmail "net/mail"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/external/mail"
)

// server is a mail server on this machine, of another library, that keeps what it is given.
type server struct {
	address  string
	tls      *tls.Config // nil for one without TLS
	implicit bool        // TLS from the start
	logins   []string    // the ways to log in that it offers
	refusal  error       // of mails; nil for taking them
	mails    chan given
}

type given struct {
	from, to, login, text string
	secure                bool
}

func serve(t *testing.T, s *server) *server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.address, s.mails = l.Addr().String(), make(chan given, 10)
	if s.implicit {
		l = tls.NewListener(l, s.tls)
	}
	running := smtp.NewServer(smtp.BackendFunc(func(c *smtp.Conn) (smtp.Session, error) {
		return &session{of: s, conn: c}, nil
	}))
	running.Domain, running.AllowInsecureAuth, running.ErrorLog = "test", true, log.New(io.Discard, "", 0)
	running.ReadTimeout, running.WriteTimeout = 20*time.Second, 20*time.Second
	if !s.implicit {
		running.TLSConfig = s.tls
	}
	done := make(chan error, 1)
	go func() { done <- running.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, running.Close())
		require.NoError(t, <-done)
	})
	return s
}

// session is one client's.
type session struct {
	of   *server
	conn *smtp.Conn
	given
}

func (s *session) Reset()        { s.from, s.to = "", "" }
func (s *session) Logout() error { return nil }

func (s *session) Mail(from string, _ *smtp.MailOptions) error {
	s.from = from
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	s.to += to
	return nil
}

func (s *session) Data(r io.Reader) error {
	if s.of.refusal != nil {
		return s.of.refusal
	}
	raw, err := io.ReadAll(r)
	s.text = string(raw)
	_, s.secure = s.conn.TLSConnectionState()
	s.of.mails <- s.given
	return err
}

func (s *session) AuthMechanisms() []string { return s.of.logins }

func (s *session) Auth(way string) (sasl.Server, error) {
	took := func(user, password string) error {
		if user != "kiosc" || password != "s:cret" {
			return smtp.ErrAuthFailed
		}
		s.login = way
		return nil
	}
	switch way {
	case "PLAIN":
		return sasl.NewPlainServer(func(_, user, password string) error { return took(user, password) }), nil
	case "LOGIN":
		return &questions{
			ask: []string{"Username:", "Password:"},
			end: func(a []string) error { return took(a[0], a[1]) },
		}, nil
	case "CRAM-MD5":
		const challenge = "<1896.697170952@test>"
		return &questions{ask: []string{challenge}, end: func(a []string) error {
			user, sum, _ := strings.Cut(a[0], " ")
			want := hmac.New(md5.New, []byte("s:cret"))
			want.Write([]byte(challenge))
			if sum != hex.EncodeToString(want.Sum(nil)) {
				return smtp.ErrAuthFailed
			}
			return took(user, "s:cret")
		}}, nil
	}
	return nil, smtp.ErrAuthUnknownMechanism
}

// questions is a login by questions and answers.
type questions struct {
	ask, answers []string
	end          func(answers []string) error
}

func (q *questions) Next(answer []byte) (question []byte, done bool, err error) {
	if answer != nil {
		q.answers = append(q.answers, string(answer))
	}
	if len(q.answers) == len(q.ask) {
		return nil, true, q.end(q.answers)
	}
	return []byte(q.ask[len(q.answers)]), false, nil
}

// certificate is for this machine, and the pool that trusts it.
func certificate(t *testing.T) (*tls.Config, *x509.CertPool) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	form := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(time.Hour),
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	raw, err := x509.CreateCertificate(rand.Reader, form, form, &key.PublicKey, key)
	require.NoError(t, err)
	parsed, err := x509.ParseCertificate(raw)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(parsed)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{raw}, PrivateKey: key}}}, pool
}

var toAna = mail.Message{To: "ana@example.org", Subject: "x", Text: "x"}

func TestMailsArrive(t *testing.T) {
	own, pool := certificate(t)
	for name, row := range map[string]struct {
		server *server
		scheme string
		login  string
	}{
		"in the clear on this machine": {&server{logins: []string{"LOGIN", "PLAIN"}}, "smtp", "PLAIN"},
		"with STARTTLS":                {&server{tls: own, logins: []string{"PLAIN"}}, "smtp", "PLAIN"},
		"with TLS": {&server{tls: own, implicit: true, logins: []string{"PLAIN"}}, "smtps",
			"PLAIN"},
		"as Exchange offers it": {&server{tls: own, logins: []string{"NTLM", "LOGIN"}}, "smtp", "LOGIN"},
		"LOGIN with TLS": {&server{tls: own, implicit: true, logins: []string{"LOGIN"}}, "smtps",
			"LOGIN"},
		"LOGIN in the clear": {&server{logins: []string{"LOGIN"}}, "smtp", "LOGIN"},
		"CRAM-MD5":           {&server{tls: own, logins: []string{"CRAM-MD5"}}, "smtp", "CRAM-MD5"},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, row.server)
			m, err := mail.New(mail.Config{
				URL:           row.scheme + "://kiosc:s%3Acret@" + s.address,
				Sender:        "Kiosc of Ünit <kiosc@example.org>",
				SubjectPrefix: "[Kiosc]",
				CAs:           pool,
			})
			require.NoError(t, err)
			const text = "Hällo,\nthis is a line that is longer than those seventy-six characters that a line of " +
				"quoted-printable text may have.\n.\nEnd"
			require.NoError(t, m.Send(context.Background(), mail.Message{To: "ana@example.org",
				Subject: "Invite to Mäuse\r\nBcc: eve@example.org", Text: text}))
			got := <-s.mails
			require.Equal(t, s.tls != nil, got.secure)
			require.Equal(t, row.login, got.login)
			require.Equal(t, "kiosc@example.org", got.from)
			require.Equal(t, "ana@example.org", got.to)
			read, err := netmail.ReadMessage(bufio.NewReader(strings.NewReader(got.text)))
			require.NoError(t, err)
			require.Empty(t, read.Header.Get("Bcc"))
			require.Equal(t, "auto-generated", read.Header.Get("Auto-Submitted"))
			require.Regexp(t, `^<\w+@example.org>$`, read.Header.Get("Message-ID"))
			from, err := read.Header.AddressList("From")
			require.NoError(t, err)
			require.Equal(t, "Kiosc of Ünit", from[0].Name)
			subject, err := new(mime.WordDecoder).DecodeHeader(read.Header.Get("Subject"))
			require.NoError(t, err)
			require.Equal(t, "[Kiosc] Invite to Mäuse Bcc: eve@example.org", subject)
			body, err := io.ReadAll(quotedprintable.NewReader(read.Body))
			require.NoError(t, err)
			require.Equal(t, text, strings.TrimSpace(strings.ReplaceAll(string(body), "\r\n", "\n")))
		})
	}
}

func TestMailsThatCannotBeSent(t *testing.T) {
	own, pool := certificate(t)
	trusted := serve(t, &server{tls: own, logins: []string{"PLAIN"}})
	full := serve(t, &server{logins: []string{"LOGIN"}, refusal: &smtp.SMTPError{Code: 452, Message: "no room"}})
	without := serve(t, &server{})
	password := "s:cret"
	send := func(to, address string, cas *x509.CertPool) error {
		m, err := mail.New(mail.Config{
			URL:    (&url.URL{Scheme: "smtp", User: url.UserPassword("kiosc", password), Host: address}).String(),
			Sender: "kiosc@example.org",
			CAs:    cas,
		})
		require.NoError(t, err)
		return m.Send(context.Background(), mail.Message{To: to, Subject: "x", Text: "x"})
	}
	for _, to := range []string{"", "ana", "ana@example.org\r\nRCPT TO:<eve@example.org>",
		"ana@example.org, eve@example.org", "Ana <ana@example.org>",
		"<ana@example.org>", "ana@example.org>\r\nDATA"} {
		require.ErrorIs(t, send(to, trusted.address, pool), mail.ErrAddress, "%q", to)
	}
	for why, err := range map[string]error{
		"certificate": send("ana@example.org", trusted.address, x509.NewCertPool()),
		"no room":     send("ana@example.org", full.address, nil),
		"refused":     send("ana@example.org", testbed.FreeAddr(t), nil),
		"AUTH":        send("ana@example.org", without.address, nil),
	} {
		require.ErrorContains(t, err, why)
	}
	password = "hidden"
	for _, s := range []*server{trusted, full} {
		err := send("ana@example.org", s.address, pool)
		require.ErrorContains(t, err, "Authentication failed")
		require.NotContains(t, err.Error(), "hidden")
	}
	require.Empty(t, trusted.mails)

	// A server that says nothing keeps nobody waiting for longer than the caller does.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	m, err := mail.New(mail.Config{URL: "smtp://" + silent.Addr().String(), Sender: "kiosc@example.org"})
	require.NoError(t, err)
	require.ErrorIs(t, m.Send(ctx, toAna), context.DeadlineExceeded)
}

// TestNothingGoesInTheClear takes servers on this machine for some elsewhere.
func TestNothingGoesInTheClear(t *testing.T) {
	own, pool := certificate(t)
	for _, s := range []*server{serve(t, &server{logins: []string{"PLAIN"}}),
		serve(t, &server{tls: own, logins: []string{"PLAIN"}})} {
		m, err := mail.New(mail.Config{
			URL:    "smtp://kiosc:s%3Acret@" + s.address,
			Sender: "kiosc@example.org",
			CAs:    pool,
		})
		require.NoError(t, err)
		m.Far()
		err = m.Send(context.Background(), toAna)
		if s.tls == nil {
			require.ErrorContains(t, err, "does not support STARTTLS")
			require.Empty(t, s.mails)
		} else {
			require.NoError(t, err)
			require.True(t, (<-s.mails).secure)
		}
	}
}

func TestSettings(t *testing.T) {
	for _, wrong := range []mail.Config{{URL: "http://example.org", Sender: "a@example.org"},
		{URL: "smtp://", Sender: "a@example.org"},
		{URL: "smtp://u:hidden@host:port", Sender: "a@example.org"}, {URL: "smtp://example.org", Sender: "nobody"},
		{URL: "smtp://example.org", Sender: "a@example.org", SubjectPrefix: "a\nb"}} {
		_, err := mail.New(wrong)
		require.Error(t, err)
		require.NotContains(t, err.Error(), "hidden")
	}
}

func TestSend_SelfSignedOnlyOnLoopback(t *testing.T) {
	own, _ := certificate(t)
	for _, scheme := range []string{"smtp", "smtps"} {
		s := serve(t, &server{tls: own, implicit: scheme == "smtps"})
		m, err := mail.New(mail.Config{URL: scheme + "://" + s.address, Sender: "kiosc@example.org"})
		require.NoError(t, err)
		require.NoError(t, m.Send(t.Context(), toAna))
		require.True(t, (<-s.mails).secure)
		m.Far()
		require.ErrorContains(t, m.Send(t.Context(), toAna), "set KIOSC_EMAIL_CA_FILE")
		require.Empty(t, s.mails)
	}
}
