package site_test

import (
	"net/http"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	smallSite, largeSite = 200, 10_000
	folderSize           = 1000
	// Each figure is the median of rounds that alternate between the sites, and each round lasts at least roundTime.
	rounds    = 3
	roundTime = 60 * time.Millisecond
)

type page struct{ name, path string }

var (
	project, category, container = idOf("project", 0), idOf("category", 0), idOf("container", 0)

	// sharedPages are measured for the member and for the administrator.
	sharedPages = []page{
		{"home", "/"},
		{"apps", "/apps/"},
		{"short-url", "/apps/app-1"},
		{"search", "/search/?q=study"},
		{"containers", "/containerlist/"},
		{"category", "/project/" + category},
		{"project", "/project/" + project},
		{"project-form", "/project/update/" + project},
		{"members", "/project/members/" + project},
		{"project-picker", "/containers/create/"},
		{"container-form", "/containers/create/" + project},
		{"container", "/containers/detail/" + container},
		{"move-form", "/containers/move/" + idOf("container", 1)},
		{"timeline", "/timeline/" + project},
		{"notifications", "/notices/"},
		{"volumes", "/volumes/"},
		{"templates", "/containertemplates/project/" + project},
		{"token-form", "/tokens/create"},
		{"folder", "/files/" + project},
		{"api-projects", "/project/api/list?page=1"},
		{"api-containers", "/containers/api/list?page=1"},
		{"api-apps", "/containers/api/apps?page=1"},
		{"api-users", "/project/api/users/list?page=1"},
		{"api-volumes", "/volumes/api/list?page=1"},
		{"api-roles", "/project/api/roles/list/" + project + "?page=1"},
		{"api-invites", "/project/api/invites/list/" + project + "?page=1"},
		{"api-timeline", "/timeline/api/list/" + project + "?page=1"},
		{"api-files", "/files/api/file/list-create/" + project + "?page=1"},
		{"api-folders", "/files/api/folder/list-create/" + project + "?page=1"},
		{"api-revisions", "/containers/api/history/" + container + "?page=1"},
		{"api-instances", "/containers/api/instances/" + container + "?page=1"},
		{"api-versions", "/containers/api/versions/project/" + project + "?page=1"},
	}
	memberPages = []page{
		{"api-all-projects", "/project/api/list"},
		{"api-all-containers", "/containers/api/list"},
	}
	adminPages = []page{
		{"new-project-form", "/project/create"},
		{"overview", "/kioscadmin/overview"},
		{"all-containers", "/kioscadmin/overview/containers"},
		{"users", "/kioscadmin/overview/users"},
		{"users-filtered", "/kioscadmin/overview/users?find=user0001"},
		{"user", "/kioscadmin/users/detail/" + idOf("member", 0)},
		{"quotas", "/kioscadmin/overview/quotas"},
		{"all-volumes", "/kioscadmin/overview/volumes"},
		{"site-timeline", "/timeline/site"},
		{"api-accounts", "/kioscadmin/api/users/list?page=1"},
	}
)

// BenchmarkPages reports the CPU time of each request on a small and on a large site, and their ratio:
//
//	go test ./deploy/testbed/bench/site -run '^$' -bench Pages -benchtime 1x
func BenchmarkPages(b *testing.B) {
	small, large := newSite(b, smallSite), newSite(b, largeSite)
	small.addFiles(folderSize)
	large.addFiles(folderSize)
	measure := func(who string, as func(*site) login, pages []page) {
		for _, p := range pages {
			b.Run(who+"/"+p.name, func(b *testing.B) {
				var onSmall, onLarge []float64
				var size int64
				runtime.GC()
				for range rounds {
					cost, _ := small.cost(b, as(small), p.path)
					onSmall = append(onSmall, cost)
					cost, size = large.cost(b, as(large), p.path)
					onLarge = append(onLarge, cost)
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(median(onSmall), "ms@200")
				b.ReportMetric(median(onLarge), "ms@10000")
				b.ReportMetric(median(onLarge)/median(onSmall), "ratio")
				b.ReportMetric(float64(size)/1000, "kB@10000")
			})
		}
	}
	measure("member", func(s *site) login { return s.member }, slices.Concat(sharedPages, memberPages))
	measure("admin", func(s *site) login { return s.admin }, slices.Concat(sharedPages, adminPages))
}

// cost returns the mean CPU time of a request in milliseconds, and the size of its response.
func (s *site) cost(b *testing.B, as login, path string) (ms float64, size int64) {
	start, n := cpuTime(), 0
	for ; cpuTime()-start < roundTime; n++ {
		status, got, err := s.request(as, path)
		require.NoError(b, err)
		require.Less(b, status, http.StatusBadRequest, path)
		size = got
	}
	return (cpuTime() - start).Seconds() * 1000 / float64(n), size
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
