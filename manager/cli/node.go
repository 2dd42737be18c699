//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"kiosc/agent"
	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/cluster/datamount"
	"kiosc/cluster/journal"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/manager"
	"kiosc/manager/node/bootstrap"
	"kiosc/manager/node/gctune"
	"kiosc/manager/settings"
)

// newLogger writes to standard error, and begins with the settings and with what whoever has made them should know.
// done must be called at the end.
func newLogger(cmd *cobra.Command, v *settings.Values) (logger *slog.Logger, done func()) {
	logger, _, done = newAdjustableLogger(cmd, v)
	return logger, done
}

func newAdjustableLogger(cmd *cobra.Command, v *settings.Values) (logger *slog.Logger, level *slog.LevelVar,
	done func()) {
	level = new(slog.LevelVar)
	level.Set(v.LogLevel)
	options := &slog.HandlerOptions{Level: level}
	var lines slog.Handler = slog.NewTextHandler(cmd.ErrOrStderr(), options)
	if v.LogFormat == settings.LogJSON {
		lines = slog.NewJSONHandler(cmd.ErrOrStderr(), options)
	}
	handler := journal.NewHandler(lines, journal.Every)
	logger = slog.New(journal.QuietAfter(cmd.Context(), handler))
	logger.LogAttrs(cmd.Context(), slog.LevelInfo, "starting "+cmd.CommandPath(),
		append(v.Given(), slog.String("version", version()))...)
	for _, notice := range v.Notices {
		logger.Info(notice)
	}
	return logger, level, handler.Close
}

// newServiceLogger is newLogger for nodes that run as a service, which take another level at SIGHUP.
func newServiceLogger(cmd *cobra.Command, v *settings.Values) (logger *slog.Logger, done func()) {
	logger, level, written := newAdjustableLogger(cmd, v)
	_ = os.Remove(filepath.Join(v.DataDir, levelFile)) // of an earlier process; this one begins with its own level
	stop := onHangUp(func() { reloadLevel(v, level, logger) })
	release := captureLibraries(logger.Handler())
	return logger, func() {
		release()
		stop()
		written()
	}
}

// managerConfig is what a manager is made of.
func managerConfig(v *settings.Values, logger *slog.Logger) manager.Config {
	cfg := v.Manager
	cfg.DataDir, cfg.Name, cfg.Join, cfg.Token = v.DataDir, v.Name, v.Join, v.JoinToken
	cfg.Version, cfg.Build, cfg.Logger, cfg.Settings = Version, version(), logger, v.Hashes()
	cfg.Site.Shown, cfg.Fixed = v.Shown(), v.Fixed()
	cfg.With = func(values map[string]string) (manager.Config, map[string]msg.Text) {
		now, mistakes := v.With(values)
		return managerConfig(now, logger), mistakes
	}
	return cfg
}

// runAgent connects with the Docker Engine and keeps an agent going until ctx ends.
func runAgent(ctx context.Context, v *settings.Values, identity pki.Identity, dir string, managers []string,
	logger *slog.Logger) error {
	host := v.Engine
	host.ClusterID, host.NodeID, host.Logger = identity.ClusterID, identity.NodeID, logger
	own, err := filepath.Abs(v.DataDir)
	if err != nil {
		return fmt.Errorf("finding the data directory: %w", err)
	}
	host.StateDir = dir
	host.OwnDirs = []datamount.Source{datamount.Source(own)}
	e, err := engine.Open(ctx, host)
	if err != nil {
		return err
	}
	defer e.Close()
	cfg := v.Agent
	cfg.Credentials, cfg.Firewall = pki.NewCredentials(identity), firewall.New(identity.NodeID)
	cfg.Dir, cfg.Managers, cfg.Token, cfg.Name, cfg.Build = dir, managers, v.JoinToken, v.Name, Version
	cfg.Engine, cfg.Binary, cfg.Logger = e, engine.RunningBinary(), logger
	return agent.New(cfg).Run(ctx)
}

func newDev() *cobra.Command {
	v := settings.New(settings.Dev)
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a single-node site on the local Docker Engine",
		Long: "Runs a manager and an agent in one process, using the local Docker Engine. On the first start, it " +
			"creates the user admin and a \"Demo\" project, and prints the password.\n\n" +
			"The engine is that of --docker-host, DOCKER_HOST, DOCKER_CONTEXT or the current Docker context, in this " +
			"order. A data directory keeps the context of its first start.\n\n" +
			"Ctrl-C stops Kiosc. Its apps keep running, and Kiosc finds them again on the next start.",
		Example: "  kiosc dev\n  kiosc dev --listen 127.0.0.1:9000 --data-dir /var/lib/kiosc\n  " +
			"KIOSC_ADMIN_PASSWORD=secret-words kiosc dev",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runDev(cmd, v) },
	}
	uses(cmd, v)
	return cmd
}

func runDev(cmd *cobra.Command, v *settings.Values) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	// Asked first, so that a machine without Docker hears of it before anything is made.
	docker, err := findDevDocker(cmd, v)
	if err != nil {
		return err
	}
	v.Engine.Context = docker.context
	logger, done := newLogger(cmd, v)
	defer done()
	cfg := managerConfig(v, logger)
	cfg.Bootstrap = true
	tuneCollector()
	m, err := manager.New(ctx, cfg)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	served := make(chan error, 1)
	running.Add(1)
	go func() {
		defer running.Done()
		served <- m.Run(ctx)
	}()
	if err := docker.remember(); err != nil {
		return err
	}
	greet(cmd.ErrOrStderr(), m, v.DataDir, docker.shown)
	running.Add(1)
	worked := make(chan error, 1)
	go func() {
		defer running.Done()
		worked <- runDevAgent(ctx, m, v, logger)
	}()
	select {
	case err := <-served:
		return err
	case err := <-worked:
		if err != nil {
			return err
		}
		return <-served
	}
}

// runDevAgent joins the agent over the real cluster port, as an agent on another machine does.
func runDevAgent(ctx context.Context, m *manager.Manager, v *settings.Values, logger *slog.Logger) error {
	dir := filepath.Join(v.DataDir, "agent")
	managers := []string{m.ClusterAddr()}
	identity, err := pki.LoadIdentity(dir)
	if errors.Is(err, os.ErrNotExist) { // backups do not contain the agent's key
		if err = m.ReclaimAgent(ctx, v.Name, dir); err == nil {
			identity, err = pki.LoadIdentity(dir)
		}
	}
	if errors.Is(err, os.ErrNotExist) || err == nil && !identity.Valid(time.Now()) {
		var token string
		if token, err = m.AgentToken(ctx); err == nil {
			identity, err = agent.Join(ctx, managers, token, v.Name, dir)
		}
	}
	if err == nil {
		err = runAgent(ctx, v, identity, dir, managers, logger)
	}
	if errors.Is(err, wire.ErrRemoved) { // somebody tries that out; pages go on
		logger.Error("the agent has stopped", "data_dir", dir, "error", err)
		return nil
	}
	return quiet(ctx, err)
}

// quiet drops an error that only says that ctx has ended.
func quiet(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func greet(w io.Writer, m *manager.Manager, dataDir, docker string) {
	fmt.Fprintf(w, "\n  Kiosc is running at %s\n  User:     %s\n", m.URL(), bootstrap.AdminName)
	switch {
	case m.FirstPassword != "":
		fmt.Fprintf(w, "  Password: %s   (shown only now)\n", m.FirstPassword)
	case m.FirstStart:
		fmt.Fprintf(w, "  Password: the value of KIOSC_ADMIN_PASSWORD\n")
	default:
		fmt.Fprintf(w, "  Password: unchanged\n")
	}
	if apps := m.AppURL(); apps != "" {
		fmt.Fprintf(w, "  Apps:     %s   (browsers are redirected there)\n", apps)
	}
	fmt.Fprintf(w, "  Docker:   %s\n  Data:     %s\n  Press Ctrl-C to stop. Apps keep running.\n\n", docker, dataDir)
}

func newManager() *cobra.Command {
	v := settings.New(settings.Manager)
	cmd := &cobra.Command{
		Use:   "manager",
		Short: "Run a manager",
		Long: "Runs a manager, which stores the cluster state, serves the web UI, API and apps, and schedules " +
			"apps. For high availability, run three or five.\n\n" +
			"On the first start, use --bootstrap to create a cluster, or --join and --token (from \"kiosc join-token " +
			"manager\") to join one. A new manager becomes a voter once it has caught up.\n\n" +
			"Secrets, LDAP and OpenID Connect are configured only with environment variables; see docs/settings.md.",
		Example: "  kiosc manager --bootstrap --data-dir /var/lib/kiosc\n  kiosc manager --join m1.example.org:7443 " +
			"--token kioscjoin-1-manager-…\n  kiosc manager --data-dir /var/lib/kiosc --listen 0.0.0.0:8080 " +
			"--cluster-listen 0.0.0.0:7443",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logger, done := newServiceLogger(cmd, v)
			defer done()
			systemd, stop := notifySystemd(cmd, logger)
			defer stop()
			tuneCollector()
			m, err := manager.New(cmd.Context(), managerConfig(v, logger))
			if err != nil {
				return err
			}
			logger.Info("Kiosc is running", "url", m.URL(), "cluster_port", m.ClusterAddr())
			if m.FirstPassword != "" { // which a log would keep for ever
				logger.Info("the user " + bootstrap.AdminName + " has no password yet; to generate one, run: kiosc " +
					"user passwd " + bootstrap.AdminName)
			}
			defer onHangUp(m.ReloadCertificate)()
			systemd.follow(managerPhase(m))
			return m.Run(cmd.Context())
		},
	}
	uses(cmd, v)
	return cmd
}

func newAgent() *cobra.Command {
	v := settings.New(settings.Agent)
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run an agent on a Docker host",
		Long: "Runs an agent, which connects this machine's Docker Engine to a cluster. It dials the managers' " +
			"cluster ports and needs no inbound port.\n\n" +
			"On the first start, use --join and --token (from \"kiosc join-token agent\"). The agent then stores its " +
			"certificate and the managers' addresses in its data directory, and discovers new managers automatically.",
		Example: "  kiosc agent --join m1.example.org:7443,m2.example.org:7443 --token kioscjoin-1-agent-…\n  kiosc " +
			"agent --label gpu=true",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			logger, done := newServiceLogger(cmd, v)
			defer done()
			systemd, stop := notifySystemd(cmd, logger)
			defer stop()
			systemd.follow(agentPhase(cmd.Context(), v.DataDir))
			identity, err := pki.LoadIdentity(v.DataDir)
			if errors.Is(err, os.ErrNotExist) || err == nil && !identity.Valid(time.Now()) {
				// Asked first, so that the cluster doesn't list a host that never comes.
				if err := engine.Check(cmd.Context(), v.Engine.Host); err != nil {
					return err
				}
				// One that has expired is replaced by joining again, which keeps the node's id.
				identity, err = agent.Join(cmd.Context(), v.Join, v.JoinToken, v.Name, v.DataDir)
			}
			if err == nil {
				err = agent.CheckManagers(v.DataDir, v.Join, logger)
			}
			if err != nil {
				return err
			}
			return runAgent(cmd.Context(), v, identity, v.DataDir, v.Join, logger)
		},
	}
	uses(cmd, v)
	return cmd
}

// tuneCollector leaves the last word to GOGC.
func tuneCollector() {
	if os.Getenv("GOGC") == "" {
		gctune.Start()
	}
}
