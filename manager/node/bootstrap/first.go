package bootstrap

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/node/datadir"
	"kiosc/manager/node/keys"
)

// AdminName is the name of the first user, who may do everything.
const AdminName = "admin"

// SeparateAppsSetting is the site setting that serves apps from another origin than Kiosc's pages.
const SeparateAppsSetting = "KIOSC_SEPARATE_APP_ORIGIN"

// initializer makes what a new cluster has.
type initializer struct {
	keys.Own
	node *consensus.Node
}

// Initialize makes what a new cluster has: an admin with a password, and a first project with a container that shows
// what Kiosc does. One that is cut off begins from nothing at the next start.
func Initialize(ctx context.Context, node *consensus.Node, own keys.Own, ca *pki.CA, password string) error {
	b := &initializer{own, node}
	if err := b.initializeCluster(ctx, ca); err != nil {
		return err
	}
	if err := b.initializeStore(ctx); err != nil {
		return err
	}
	admin, err := b.initializeAdmin(ctx, password)
	if err != nil {
		return err
	}
	if err := b.initializeDemo(ctx, admin); err != nil {
		return err
	}
	if err := b.Credentials.Identity().Save(filepath.Join(b.Dir, datadir.NodeDir)); err != nil {
		return err
	}
	if err := os.Remove(filepath.Join(b.Dir, datadir.FirstStartFile)); err != nil {
		return fmt.Errorf("completing the first start: %w", err)
	}
	return nil
}

func (b *initializer) initializeCluster(ctx context.Context, ca *pki.CA) error {
	key, err := ca.MarshalKey()
	if err != nil {
		return err
	}
	sealed, err := b.Keys.Seal(key, state.CAContext)
	if err != nil {
		return err
	}
	if err := pki.SaveCA(b.Dir, ca.Certificate.Raw, sealed); err != nil {
		return err
	}
	_, err = b.node.Propose(ctx, &state.ClusterInitialized{Cluster: state.Cluster{
		ID:            b.Credentials.Peer().ClusterID,
		CreatedAt:     time.Now().UTC(),
		CACertificate: ca.Certificate.Raw,
		SealedCAKey:   sealed,
	}})
	if err != nil {
		return fmt.Errorf("initializing the cluster: %w", err)
	}
	if _, err = b.node.Propose(ctx, &state.FeatureLevelReached{Level: state.KnownLevel}); err != nil {
		return fmt.Errorf("setting the cluster's feature level: %w", err)
	}
	// Only new sites get this by default, because apps of an upgraded site may rely on services on other Docker hosts.
	if _, err = b.node.Propose(ctx, &state.SiteNetworkChanged{ProtectHosts: new(true)}); err != nil {
		return fmt.Errorf("enabling host protection: %w", err)
	}
	// An upgraded site must opt in, because its firewall and reverse proxy do not pass the apps' port yet.
	_, err = b.node.Propose(ctx, &state.SettingsSet{Settings: []state.Setting{
		{Name: SeparateAppsSetting, Value: "true", User: AdminName, At: time.Now().UTC()},
	}})
	if err != nil {
		return fmt.Errorf("enabling the apps' origin: %w", err)
	}
	return nil
}

// initializeStore turns on what fills the content store. An upgraded site lacks these settings, so they are off there.
func (b *initializer) initializeStore(ctx context.Context) error {
	if err := contentstore.CreateSecret(ctx, b.node, b.Keys); err != nil {
		return fmt.Errorf("creating the site secret: %w", err)
	}
	at := time.Now().UTC()
	_, err := b.node.Propose(ctx, &state.SettingsSet{Settings: []state.Setting{
		{Name: contentstore.ArchiveSetting, Value: "true", User: AdminName, At: at},
		{Name: contentstore.SnapshotsSetting, Value: "true", User: AdminName, At: at},
	}})
	return err
}

// initializeAdmin makes the first user and returns its id.
func (b *initializer) initializeAdmin(ctx context.Context, password string) (id string, err error) {
	if err := auth.CheckPassword(AdminName, password); err != nil {
		return "", fmt.Errorf("the initial administrator password (KIOSC_ADMIN_PASSWORD) is not valid: %w", err)
	}
	hash, err := auth.HashPassword(password)
	if err != nil {
		return "", err
	}
	id = uuid.NewString()
	_, err = b.node.Propose(ctx, &state.UserCreated{User: state.User{
		ID: id, Name: AdminName, FullName: "Administrator", PasswordHash: hash, Superuser: true, Active: true,
		CreatedAt: time.Now().UTC(),
	}})
	return id, err
}

// demoDescription is what people read about the demo container.
const demoDescription = "A small page with live data over WebSocket and server-sent events. Its image is built from " +
	"the kiosc binary."

func (b *initializer) initializeDemo(ctx context.Context, owner string) error {
	at := time.Now().UTC()
	project := state.Project{ID: uuid.NewString(), Title: "Demo", Type: state.TypeProject, CreatedAt: at,
		Description: "A sample project for trying out Kiosc."}
	if _, err := b.node.Propose(ctx, &state.ProjectCreated{Project: project, Owner: owner}); err != nil {
		return fmt.Errorf("creating the demo project: %w", err)
	}
	_, err := b.node.Propose(ctx, &state.ContainerCreated{User: AdminName, Container: state.FlatContainer{
		ID: uuid.NewString(), Project: project.ID, CreatedAt: at, ModifiedAt: at, Spec: spec.Spec{
			Title:          "Demo app",
			Description:    demoDescription,
			Repository:     spec.DemoRepository,
			Tag:            spec.OwnImageTag,
			Port:           8080,
			Timeout:        60,
			MaxRetries:     5,
			InactivityDays: 7,
		},
	}})
	if err != nil {
		return fmt.Errorf("creating the demo app: %w", err)
	}
	return nil
}
