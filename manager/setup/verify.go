//go:build linux

package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/egress"
	"kiosc/cluster/pki"
	"kiosc/manager/client"
	"kiosc/manager/web/acme"
	"kiosc/proxy"
)

// verify checks that a site with a running manager works.
func (p *Plan) verify(ctx context.Context, log io.Writer, admin *client.Client) error {
	for _, check := range []struct {
		needed         bool
		doing, problem string
		run            func(context.Context) error
	}{
		{true, "Checking the nodes.", "a node is not ready", func(ctx context.Context) error {
			return p.checkNodes(ctx, admin)
		}},
		{p.manager.after.Manager.Web.ACME.Directory != "", "Waiting for the certificate.",
			"the CA has issued no certificate", obtainCertificate(admin, p.probeWeb)},
		{true, "Checking the web server.", "the site does not respond as configured", p.probeWeb},
		{p.progress.NewSite, "Verifying the content store.", "the content store is not usable", verifyStore(admin)},
		{p.progress.Backup, "Taking a backup.", "the backup failed", runTask(admin, "backup")},
	} {
		if !check.needed {
			continue
		}
		fmt.Fprintln(log, check.doing)
		if err := await(ctx, check.problem, check.run); err != nil {
			return err
		}
	}
	// Warnings include the settings that differ between managers.
	status, err := admin.ClusterStatus(ctx)
	if err != nil {
		return fmt.Errorf("reading the cluster's status: %w", err)
	}
	for _, n := range p.nodes() {
		for _, warning := range n.in(status).Warnings {
			p.note("Warning from the %s: %s", n.role, warning)
		}
	}
	if p.progress.NewSite {
		p.note("To change the policies, use \"kiosc quota set site\", \"kiosc settings network --egress\" and " +
			"\"kiosc image-allow-list set\"; pushed images need its --allow-pushed. Owners can choose their " +
			"project's egress policy.")
	}
	return nil
}

// in finds the node by its identity, because its name may have changed.
func (n *node) in(status client.ClusterStatus) client.NodeStatus {
	identity, err := pki.LoadIdentity(n.identityDir())
	if i := slices.IndexFunc(status.Nodes, func(s client.NodeStatus) bool {
		return err == nil && s.ID == identity.NodeID
	}); i >= 0 {
		return status.Nodes[i]
	}
	return client.NodeStatus{Health: "not in this manager's cluster"}
}

func (p *Plan) checkNodes(ctx context.Context, admin *client.Client) error {
	status, err := admin.ClusterStatus(ctx)
	if err != nil {
		return err
	}
	for _, n := range p.nodes() {
		s := n.in(status)
		switch {
		case s.Health != "ready":
			return fmt.Errorf("the %s is %s. %s", n.role, s.Health, strings.Join(s.Warnings, " "))
		case n.New && n == p.manager && !s.Voter:
			return errors.New("the manager has not caught up with the leader")
		case n.New && n == p.agent && !s.EgressVerified:
			network, err := admin.SiteNetwork(ctx)
			if err != nil {
				return err
			}
			if network.Egress != egress.Open {
				return fmt.Errorf("this host cannot enforce the egress policy, so apps would not start. See \"kiosc "+
					"node inspect %s\", or use --egress open. %s", s.Name, strings.Join(s.Warnings, " "))
			}
		}
	}
	return nil
}

// storeAttempts allows for a manager that has just started. A wrong key or bucket must not use up the whole patience.
const storeAttempts = 20

// verifyStore returns a check that starts a verification, and then follows it.
func verifyStore(admin *client.Client) func(context.Context) error {
	id, failures := "", 0
	return func(ctx context.Context) error {
		if id == "" {
			status, err := admin.Store(ctx)
			if err == nil && !status.Available {
				err = errors.New(strings.Join(status.Problems, " "))
				if failures++; failures == storeAttempts {
					return final{err}
				}
			}
			if err != nil {
				return err
			}
			job, err := admin.VerifyStore(ctx, client.StoreVerifyInput{})
			if err != nil {
				return err
			}
			id = job.ID
		}
		switch job, err := admin.StoreJob(ctx, id); {
		case err != nil:
			return err
		case job.Finished == nil:
			return errors.New("the verification is still running")
		case job.Error != "" || job.ProblemCount > 0:
			return final{errors.New(strings.Join(append(job.Problems, job.Error), " "))}
		}
		return nil
	}
}

// obtainCertificate returns a check that asks the CA now, unless the site already responds. After a failure, the
// manager itself would wait for up to hours, also across restarts.
func obtainCertificate(admin *client.Client, probe func(context.Context) error) func(context.Context) error {
	renew := runTask(admin, acme.TaskName)
	return func(ctx context.Context) error {
		if probe(ctx) == nil {
			return nil
		}
		return renew(ctx)
	}
}

// runTask returns a check that runs a periodic task, after any run in progress, and then follows it.
func runTask(admin *client.Client, name string) func(context.Context) error {
	started := false
	return func(ctx context.Context) error {
		if !started {
			_, err := admin.RunTask(ctx, name)
			if client.IsTemporary(err) || client.HasStatus(err, http.StatusConflict) {
				return err
			} else if err != nil {
				return final{err}
			}
			started = true
		}
		tasks, err := admin.Tasks(ctx)
		if err != nil {
			return err
		}
		for _, task := range tasks {
			if task.Name == name && task.RunningSince == nil && task.Last != nil {
				if task.Last.Error != "" {
					return final{errors.New(task.Last.Error)}
				}
				return nil
			}
		}
		return errors.New("it is still running")
	}
}

// Result says what a successful Apply has verified.
func (p *Plan) Result() string {
	if p.manager == nil {
		return "This Docker host is ready. To check the site, run \"kiosc doctor\" on a manager."
	}
	if p.renewal && !p.manager.active {
		return "The certificate is installed. Kiosc is stopped, and uses it after the next start."
	}
	cfg := p.manager.after.Manager
	where, advice := "on "+cfg.Listen, ""
	if site := cfg.Web.Site; site != nil && len(cfg.Web.TrustedProxies) > 0 {
		where = "behind a reverse proxy"
		advice = fmt.Sprintf("The proxy must forward %s and, for apps, %s to %s.\nFor example configurations, see "+
			"docs/install.md#reverse-proxy.\n", site, p.appsOrigin(), cfg.Listen)
	} else if site != nil {
		where = "at " + site.String()
	}
	return fmt.Sprintf("Kiosc is running %s. It listens on %s.\n%sTo check the site, run: kiosc doctor", where,
		strings.Join(webAddresses(p.manager.after), " and "), advice)
}

// appsOrigin is where browsers open the apps of a site with a URL.
func (p *Plan) appsOrigin() string {
	web := p.manager.after.Manager.Web
	switch {
	case web.Apps != nil:
		return "*." + p.manager.env.values["KIOSC_APP_DOMAIN"]
	case web.AppURL != nil:
		return web.AppURL.String()
	}
	origin := *web.Site
	origin.Host = net.JoinHostPort(origin.Hostname(), strconv.Itoa(proxy.SecondPort(proxy.PortOf(web.Site))))
	return origin.String()
}
