package proxy

import (
	"context"
	"net"
	"time"

	"kiosc/cluster/msg"
)

// Credentials is what a request shows of who sent it; all may be empty. A
// request to another host than the site's never shows a Session or a Link, any
// other never an App.
type Credentials struct {
	Session string // value of the cookie Config.SessionCookie, as sent
	App     string // value of the app's own cookie, at the app's own host
	Link    string // value of the cookie of who has opened a link to this app
	Token   string // API token, with its kiosc_ prefix
	Address string // the client's, as trusted proxies tell it
	// Query is the request's, completed with the other keys of the app's page that sent it. The Gate may refuse a
	// request that is meant for another instance than the user has.
	Query string
}

// Target is a running app and the user on whose behalf it is opened. DockerID,
// Port, TLS and H2C are for the Dialer alone. Instance is what limits count for.
type Target struct {
	Container string // Kiosc's id of the container, as in the app's address
	Instance  string // what the visitor gets of it: the container itself, or an own instance
	Replica   string // the instance that the visitor is to stay with; for Config.Accessed alone
	DockerID  string
	Node      string // where the container runs
	Port      int    // inside the container
	TLS       bool   // the app speaks TLS there
	H2C       bool   // the app speaks HTTP/2 without TLS there, which the Dialer translates
	User      string // goes to the app as X-Forwarded-User
	UserUUID  string // X-Forwarded-User-Uuid; empty for visitors without an account
	Role      string // of the user, X-Forwarded-Role
	Email     string // of the user, X-Forwarded-Email; empty where the app isn't told
	Anonymous bool   // the app gets neither X-Forwarded-For nor fields that describe the browser
	Title     string // names the app on pages
	MayKnow   bool   // the user may be told why the app doesn't answer; for Config.Explain
	// MayRestart says that the user may restart the app, and Own that it runs for the user alone; for Config.Bar.
	MayRestart, Own bool
	// Language is what the user has chosen for Kiosc's pages; empty for nothing. It is for Config.Bar, too.
	Language string
	Timed    bool // the user may be told how long the parts of an answer took, and asks by a cookie
	// ShinyProxy names user and role also as ShinyProxy does.
	ShinyProxy bool
	// KeepPrefix asks the app for paths as the browser has them, with Prefix
	// and the id in front. At an app's own host there is nothing in front.
	KeepPrefix bool
	// Cookie takes the place of the app's cookie with which a visitor came to
	// the app's own host, and counts for CookieLife; empty to leave it.
	Cookie     string
	CookieLife time.Duration
	// Failover is nil unless the instance is a replica.
	Failover Failover
	// Address is the client's, for Config.Accessed. Gates leave it to the Server.
	Address string
	// PageLoad says that a browser without an API token opens a page. Gates leave it to the Server.
	PageLoad bool
	// Request is the one that a Dialer connects for, for logs. Gates leave it to the Server.
	Request RequestID
}

// Gate decides who may open which app. It answers a refusal with a *Denial;
// any other error is a failure of Kiosc itself, is logged, and its text is
// shown to nobody. It is asked for every request, by many goroutines at once,
// so it must answer from local state.
type Gate interface {
	Authorize(ctx context.Context, who Credentials, containerID string) (Target, error)
}

// Dialer opens a connection to an app's port. It answers ErrRefused when the
// container runs but nothing listens there, and ErrUnreachable when its node
// could not be asked. ctx ends after ten seconds; the connection outlives it.
// Many goroutines call Dial at once.
//
// The connection must answer io.EOF only for an orderly end by the app, since
// that completes a body without a length. Three methods beyond net.Conn are used
// where it has them: Wait() error, which returns when Read would, so that a
// silent connection holds no buffer; CloseWrite() error, to pass on that one
// direction of an upgraded connection ended; and Kill(), to end it at once
// where Close lets the app finish what it sends. The last two may be called
// more than once, and while other goroutines read and write.
//
// A connection that lends what has come spares a copy: Next() ([]byte, error)
// returns what came together, and never bytes with an error; that is valid until Next or Release() is
// called, and Quiet() bool tells whether Next would wait.
//
// A connection is used for several requests, also of several users, one after
// the other, if it has two more methods: Rest(), which says that it waits for
// the next request now, and Resume() bool, which says that the wait is over. It
// answers false when bytes have come meanwhile or either side has ended it;
// nothing but Kill and Close is called then.
//
// If the connection has the method Endless(), it is called when the response is an upgrade or an event stream that
// the client can reopen.
type Dialer interface {
	Dial(ctx context.Context, t Target) (net.Conn, error)
}

// DenialKind says why a request was turned away.
type DenialKind int

// The reasons for which a Gate turns a request away.
const (
	NotLoggedIn DenialKind = iota + 1
	NoAccess               // answered as if there were no such app
	NotRunning             // browsers are sent to the lobby
	Unavailable            // the app may run, but cannot be served now
	Question               // the user must decide first; browsers are sent to the lobby
	Gone                   // the app was withdrawn for good
)

// Denial is a Gate's refusal. Message is shown to the client, as a sentence,
// unless Kind is NoAccess.
type Denial struct {
	Kind    DenialKind
	Message msg.Text
	// Query is added to the URL of the lobby.
	Query string
	// Page is the path of the site's page with details, for Gone, or of that to request access, for NoAccess.
	Page string
	// Take gives the visitor a place in an app that has a free one, after which the Gate lets the request through; nil
	// where there is none.
	Take func(ctx context.Context) error
}

// Error returns the message of the denial.
func (d *Denial) Error() string { return d.Message.String() }
