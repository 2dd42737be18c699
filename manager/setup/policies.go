//go:build linux

package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kiosc/cluster/egress"
	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

// Policies are the site's limits and rules, as an administrator types them. Empty ones stay unchanged.
type Policies struct {
	CPU, Memory, Volume, Layer string
	Egress                     string
	// Images are patterns to add to the allow list, or "all" to remove the list.
	Images []string
}

// Defaults returns the policies of a new site, with which all built-in templates work.
func Defaults() Policies {
	return Policies{
		// Docker rejects a limit above the host's number of CPUs.
		CPU: "1", Memory: "2g", Volume: "20g",
		// A smaller layer would also limit the installation of dependencies.
		Layer:  "16g",
		Egress: strings.Join(defaultDestinations, ":443,") + ":443",
		Images: builtInImages(),
	}
}

// defaultDestinations are the public servers from which deployments install, those that renv.lock files commonly name,
// and that of the CELLxGENE template's example.
var defaultDestinations = strings.Fields(`conda.anaconda.org pypi.org files.pythonhosted.org
	cloud.r-project.org cran.r-project.org cran.rstudio.com p3m.dev packagemanager.posit.co rspm-sync.rstudio.com
	bioconductor.org github.com api.github.com codeload.github.com cellxgene-example-data.czi.technology`)

// builtInImages have no tags, so that the templates of later releases match too. Anyone could own the demo's name on
// Docker Hub, so only the tag that hosts build is allowed.
func builtInImages() []string {
	list := []string{spec.DemoImage, environment.BaseRepository}
	for _, b := range apps.BuiltIns() {
		if b.Spec.Repository != spec.StaticRepository {
			list = append(list, b.Spec.Repository)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

const allImages = "all"

func (p Policies) empty() bool {
	return p.CPU+p.Memory+p.Volume+p.Layer+p.Egress == "" && len(p.Images) == 0
}

// or fills the empty policies from others.
func (p Policies) or(o Policies) Policies {
	if len(p.Images) == 0 {
		p.Images = o.Images
	}
	return Policies{cmp.Or(p.CPU, o.CPU), cmp.Or(p.Memory, o.Memory), cmp.Or(p.Volume, o.Volume),
		cmp.Or(p.Layer, o.Layer), cmp.Or(p.Egress, o.Egress), p.Images}
}

func (p *Plan) planPolicies(ctx context.Context, wanted Policies) (err error) {
	if p.manager == nil {
		return nil
	}
	wanted = wanted.or(p.progress.Policies)
	if p.progress.NewSite && !p.resumed {
		wanted = wanted.or(Defaults())
	}
	p.progress.Policies = wanted
	admin, err := p.admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	var now sitePolicies
	if !wanted.empty() && p.manager.member && p.manager.active {
		now, _ = readPolicies(ctx, admin) // Apply compares again, once the manager is ready
	}
	p.policyChanges, err = wanted.changes(now, admin)
	return err
}

type sitePolicies struct {
	quota  client.Quota
	egress string
	images []string
}

func readPolicies(ctx context.Context, admin *client.Client) (sitePolicies, error) {
	quota, quotaErr := admin.SiteQuota(ctx)
	network, networkErr := admin.SiteNetwork(ctx)
	images, imagesErr := admin.ImageAllowList(ctx)
	return sitePolicies{quota, network.Egress, images.Patterns}, cmp.Or(quotaErr, networkErr, imagesErr)
}

// changes validates the policies, and returns a step for each that differs from the site's.
func (p Policies) changes(now sitePolicies, admin *client.Client) (steps []step, err error) {
	limits, err := spec.QuotaText{CPUDefault: p.CPU, MemoryDefault: p.Memory, VolumeDefault: p.Volume,
		LayerDefault: p.Layer}.Parse()
	if wrong, ok := errors.AsType[*fault.Error](err); ok {
		for field, texts := range wrong.Fields {
			return nil, mistake("--%s: %s", strings.ReplaceAll(field, "_", "-"), strings.Join(msg.Strings(texts), " "))
		}
	}
	if err != nil {
		return nil, err
	}
	in := client.QuotaInput{
		CPUDefault:    limitChange(limits.CPUDefault, 1000.0, now.quota.CPUDefault),
		MemoryDefault: limitChange(limits.MemoryDefault, 1, now.quota.MemoryDefault),
		VolumeDefault: limitChange(limits.VolumeDefault, 1, now.quota.VolumeDefault),
		LayerDefault:  limitChange(limits.LayerDefault, 1, now.quota.LayerDefault),
	}
	if in.CPUDefault.IsSet || in.MemoryDefault.IsSet || in.VolumeDefault.IsSet || in.LayerDefault.IsSet {
		parts := slices.DeleteFunc([]string{"CPU " + p.CPU, "memory " + p.Memory, "volume " + p.Volume,
			"writable layer " + p.Layer}, func(part string) bool { return strings.HasSuffix(part, " ") })
		steps = append(steps, step{"Set the default limits: " + strings.Join(parts, ", "),
			func(ctx context.Context) error {
				_, err := admin.UpdateSiteQuota(ctx, in)
				return err
			}})
	}
	if p.Egress != "" {
		policy, err := egress.Parse(p.Egress)
		if err != nil {
			return nil, mistake("--egress: %v", err)
		}
		if old, err := egress.Parse(now.egress); err != nil || !old.Equal(policy) {
			steps = append(steps, step{"Set the default egress policy: " + policy.String(),
				func(ctx context.Context) error {
					_, err := admin.UpdateSiteNetwork(ctx, client.SiteNetworkInput{Egress: client.Set(p.Egress)})
					return err
				}})
		}
	}
	patterns, err := p.allowList(now.images)
	if err == nil && !slices.Equal(patterns, now.images) {
		steps = append(steps, step{"Allow these images: " + cmp.Or(strings.Join(patterns, ", "), allImages),
			func(ctx context.Context) error {
				_, err := admin.SetImageAllowList(ctx, client.ImageAllowListInput{Patterns: patterns})
				return err
			}})
	}
	return steps, err
}

// limitChange is unset if the limit is not wanted or already applies.
func limitChange[N int64 | float64](wanted **int64, unit N, now *N) (change client.Optional[*N]) {
	switch {
	case wanted == nil, *wanted == nil && now == nil:
	case *wanted == nil:
		change.IsSet = true
	case now == nil || *now != N(**wanted)/unit:
		change = client.Set(new(N(**wanted) / unit))
	}
	return change
}

// allowList adds the patterns to the site's list, or to the built-in images if it has none.
func (p Policies) allowList(now []string) ([]string, error) {
	if len(p.Images) == 0 {
		return now, nil
	}
	if slices.Equal(p.Images, []string{allImages}) {
		return []string{}, nil
	}
	list := slices.Clone(now)
	if len(list) == 0 {
		list = builtInImages()
	}
	for _, pattern := range p.Images {
		pattern = strings.TrimSpace(pattern)
		if pattern == allImages || !state.MatchImage(pattern, strings.ReplaceAll(pattern, "*", "0")) {
			return nil, mistake("--allowed-images: %q is not an image pattern such as registry.example.org/**", pattern)
		}
		if !slices.Contains(list, pattern) {
			list = append(list, pattern)
		}
	}
	return list, nil
}

func (p *Plan) applyPolicies(ctx context.Context, admin *client.Client) error {
	if p.progress.Policies.empty() {
		return nil
	}
	now, err := readPolicies(ctx, admin)
	if err != nil {
		return fmt.Errorf("reading the site's policies: %w", err)
	}
	steps, err := p.progress.Policies.changes(now, admin)
	if err == nil {
		err = runSteps(ctx, steps)
	}
	p.progress.Policies = Policies{}
	if err != nil || len(steps) == 0 && !p.resumed {
		return err
	}
	return p.saveProgress()
}
