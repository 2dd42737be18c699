// Package mail formats email and sends it over SMTP, with a timeout. It has no queue: the caller learns whether the
// server accepted a message.
//
// Invariants:
//   - The password is sent only over TLS, unless the server is on this machine.
//   - Addresses and subjects cannot inject headers or recipients.
package mail

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	netmail "net/mail"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/wneessen/go-mail"
)

// Config says through which server mails go, and from whom they are.
type Config struct {
	// URL is smtp://user:password@host:port, or smtps:// for TLS from the start. User and port may be left out.
	URL string
	// Sender is the address that mails are from, such as kiosc@example.org or Kiosc <kiosc@example.org>.
	Sender string
	// SubjectPrefix begins each subject; it may be empty.
	SubjectPrefix string
	// CAs may have signed the server's certificate; nil for those of the system, and for no verification of
	// a server on this machine.
	CAs *x509.CertPool
}

const (
	dialTimeout = 5 * time.Second
	// sendTimeout bounds the whole of a mail. Somebody waits for the page.
	sendTimeout = 15 * time.Second
)

// Mailer sends mails. It may be used by many goroutines.
type Mailer struct {
	host    string
	port    int
	tls     bool // from the start
	config  *tls.Config
	options []mail.Option
	sender  *netmail.Address
	prefix  string
	near    func(net.Addr) bool // whether a server is on this machine
}

// New checks the settings. It asks no server. Its errors have no password in them.
func New(c Config) (*Mailer, error) {
	at, err := url.Parse(strings.TrimSpace(c.URL))
	if err != nil || at.Hostname() == "" || at.Scheme != "smtp" && at.Scheme != "smtps" ||
		strings.Trim(at.Path, "/") != "" {
		return nil, errors.New("the mail server URL must have the format smtp://user:password@host:port or smtps://…")
	}
	m := &Mailer{host: at.Hostname(), tls: at.Scheme == "smtps", near: isLoopback}
	port := cmp.Or(at.Port(), map[bool]string{false: "25", true: "465"}[m.tls])
	if m.port, err = strconv.Atoi(port); err != nil || m.port < 1 || m.port > 65535 {
		return nil, fmt.Errorf("the mail server port %s must be between 1 and 65535", port)
	}
	if m.sender, err = netmail.ParseAddress(c.Sender); err != nil {
		return nil, fmt.Errorf("the sender %q is not a valid email address", c.Sender)
	}
	if m.prefix = strings.TrimSpace(c.SubjectPrefix); strings.ContainsAny(m.prefix, "\r\n") {
		return nil, errors.New("the subject prefix must be a single line")
	}
	m.config = &tls.Config{ServerName: m.host, RootCAs: c.CAs, MinVersion: tls.VersionTLS12}
	m.options = []mail.Option{
		mail.WithPort(m.port),
		mail.WithTimeout(sendTimeout),
	}
	if at.User != nil {
		password, _ := at.User.Password()
		m.options = append(m.options,
			mail.WithUsername(at.User.Username()),
			mail.WithPassword(password),
			// Without encryption the server was found to be on this machine, which the library judges by its name.
			mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlainNoEnc, mail.SMTPAuthLoginNoEnc, mail.SMTPAuthCramMD5),
		)
	}
	return m, nil
}

// ErrAddress says that somebody can't be sent a mail.
var ErrAddress = errors.New("invalid email address")

// CheckAddress returns ErrAddress for what no mail can be sent to.
func CheckAddress(to string) error {
	_, err := parseAddress(to)
	return err
}

// parseAddress takes a plain address only: a name before it would be somebody else's text.
func parseAddress(to string) (*netmail.Address, error) {
	address, err := netmail.ParseAddress(to)
	if err != nil || address.Name != "" || address.Address != strings.TrimSpace(to) {
		return nil, ErrAddress
	}
	return address, nil
}

// Message is a mail to one address.
type Message struct {
	To, Subject, Text string
	// ID is the same for a mail that is sent again because nobody knows whether it has arrived: mail servers and
	// programs drop the second one. It has letters and digits only; empty for a mail that is sent once.
	ID string
}

// Send gives a mail to the server and returns once that has taken it.
func (m *Mailer) Send(ctx context.Context, message Message) error {
	address, err := parseAddress(message.To)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	err = m.deliver(ctx, m.compose(address, message))
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		err = fmt.Errorf("%w; set KIOSC_EMAIL_CA_FILE to the certificate of the server's CA", err)
	}
	if err != nil {
		return fmt.Errorf("sending email through %s: %w", m.host, err)
	}
	return nil
}

// deliver connects, secures the connection, logs in and gives the mail to the server.
func (m *Mailer) deliver(ctx context.Context, message *mail.Msg) error {
	dialer := &net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(m.host, strconv.Itoa(m.port)))
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // the library gives each step its own time
	defer stop()
	client, err := mail.NewClient(m.host, append(m.security(conn), m.options...)...)
	if err != nil {
		return err
	}
	session, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil {
		return err
	}
	err = client.SendWithSMTPClient(session, message)
	if message.IsDelivered() {
		_ = client.CloseWithSMTPClient(session) // the server has the mail, whatever it says now
		return nil
	}
	return err
}

// security has the client use a connection, and TLS on it. Mails have links that give access, and passwords go before
// them: neither crosses a network in the clear.
func (m *Mailer) security(conn net.Conn) []mail.Option {
	policy, config := mail.WithTLSPolicy(mail.TLSMandatory), m.config.Clone()
	if m.near(conn.RemoteAddr()) {
		policy = mail.WithTLSPolicy(mail.TLSOpportunistic)
		// Local relays usually have a self-signed certificate, and may be used without TLS anyway.
		config.InsecureSkipVerify = config.RootCAs == nil
	}
	if m.tls {
		policy = mail.WithSSL()
	}
	dialled := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if m.tls {
			secure := tls.Client(conn, config)
			return secure, secure.HandshakeContext(ctx)
		}
		return conn, nil
	}
	return []mail.Option{policy, mail.WithTLSConfig(config), mail.WithDialContextFunc(dialled)}
}

func isLoopback(a net.Addr) bool {
	at, err := netip.ParseAddrPort(a.String())
	return err == nil && at.Addr().Unmap().IsLoopback()
}

func (m *Mailer) compose(to *netmail.Address, from Message) *mail.Msg {
	subject := from.Subject
	if m.prefix != "" {
		subject = m.prefix + " " + subject
	}
	_, domain, _ := strings.Cut(m.sender.Address, "@")
	message := mail.NewMsg(mail.WithNoDefaultUserAgent())
	message.FromMailAddress(m.sender)
	message.ToMailAddress(to)
	message.Subject(strings.Join(strings.Fields(subject), " ")) // no lines of their own
	message.SetDate()
	message.SetMessageIDWithValue(cmp.Or(from.ID, rand.Text()) + "@" + domain)
	message.SetGenHeader("Auto-Submitted", "auto-generated")
	message.SetBodyString(mail.TypeTextPlain, from.Text)
	return message
}
